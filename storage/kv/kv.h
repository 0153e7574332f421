/* LMDB behind a narrow door: ordered byte maps ("slots") in one environment a shard, with one
 * writer, and readers on snapshots.
 *
 * Rules kept here: fully synced; no MDB_WRITEMAP, no MDB_NOSYNC; MDB_NOTLS, so that a reader
 * belongs to its object and not to a thread; the map grows only while nobody uses it; slots are
 * opened by the writer, numbered, reused and never closed; a full disk is told from a broken one;
 * an environment is opened once (the lock file holds whoever else tries).
 *
 * No page is used before it has been checked against its checksum (kv_page.h). A damaged branch or
 * leaf page gives ERR_CORRUPT, until it is patched (kv_patch.h). Values are those of
 * storage/blocks/block.h, which have checksums of their own; see kv_checked().
 *
 * Keys have 1 … KV_KEY_MAX bytes and are compared as memcmp does. Memory that a get or a cursor
 * returns belongs to the transaction, and is valid until its next write, reset or end. Any thread
 * may use an environment; a write transaction stays on the thread that began it; a reader is used
 * by one thread at a time. Every function may return ERR_IO; ERR_NOT_FOUND where something is
 * looked up. */
#ifndef STORAGE_KV_KV_H
#define STORAGE_KV_KV_H

#include "cql/base/buf.h"

#define KV_KEY_MAX 511

struct kv_env;
/* A reader or the writer. */
struct kv_txn;
struct kv_cursor;

struct kv_options {
    /* It is created when missing. */
    const char *directory;
    /* What the pages of all slots may take. 0: 64 GiB, or 1 GiB under a sanitizer. The address
     * space, and so what the file can grow to, is larger by a reserve of 16 MiB and a 256th: to
     * free pages takes some. */
    size_t map_bytes;
    /* Slots are 0 … slots_max - 1. */
    uint32_t slots_max;
    /* How many of them there can be at once; 0: all. */
    uint32_t open_max;
};

/* Opens an environment. ERR_CORRUPT: the file is none, or of another version. ERR_IO: somebody else
 * has it open, or a system call failed. */
err_t kv_open(const struct kv_options *o, struct kv_env **out, struct fail *fail) MUST_USE;
void kv_close(struct kv_env *e);
/* Returns what the last failure was, for messages; a static text. */
const char *kv_error_text(const struct kv_env *e);
const char *kv_directory(const struct kv_env *e);
/* Returns the bytes of the file's used part. */
size_t kv_bytes(const struct kv_env *e);
/* Returns about how many bytes all commits since the open have written. */
uint64_t kv_written_bytes(const struct kv_env *e);
/* Returns in how many stretches of adjacent pages they have done so. */
uint64_t kv_written_stretches(const struct kv_env *e);
/* Returns the most that the pages of all slots may take. */
size_t kv_map_bytes(const struct kv_env *e);
/* Raises that limit. The file is mapped at a new address, so no transaction may be under way, all
 * readers must be reset, and no other thread may use the environment. False, with nothing changed,
 * if there is no address space for it or the file is empty or damaged. */
bool kv_grow(struct kv_env *e, size_t map_bytes);
/* Returns a number that each commit raises. */
uint64_t kv_last_commit(const struct kv_env *e);

/* A branch or leaf page that has passed its check is trusted for some seconds, as it stays in
 * memory that long. This tells the time; it is to be called by one thread, before it reads.
 * Readers that are not renewed need kv_reader_age() afterwards. */
void kv_tell_time(struct kv_env *e, int64_t now_s);
/* Has all pages checked again before their next use. */
void kv_forget_checks(struct kv_env *e);

/* --- A copy without free pages --- */

/* A copy of the environment, made in pieces while others commit to it: after each step it is
 * exactly what the environment was at one commit, as far as it has come. An environment has one
 * copy at a time, at which one thread at a time may work. */
struct kv_copy;
/* Begins a copy into the directory `to`, which is made and must have no data.mdb; NULL: into one
 * inside the environment's own, for kv_copy_swap(). */
err_t kv_copy_begin(struct kv_env *e, const char *to, struct kv_copy **out,
                    struct fail *fail) MUST_USE;
/* Limits the copy to this slot. To be called before the first step. Unless is_sound is NULL, a step
 * returns ERR_CORRUPT when it comes to an entry that fails this check. */
void kv_copy_only(struct kv_copy *c, uint32_t slot,
                  bool (*is_sound)(struct bytes key, struct bytes value));
/* Returns the copy itself, for what is to be put into it besides, between steps. */
struct kv_env *kv_copy_env(const struct kv_copy *c);
/* Copies what was written since the last step, and about bytes_max more, durably. Once it is *done
 * further steps do the first only. After an error the copy is to be ended. */
err_t kv_copy_step(struct kv_copy *c, size_t bytes_max, bool *done) MUST_USE;
/* True if a copy of e has many changes to catch up with. Its next step takes as long as that does,
 * so a writer on another thread should wait. Any thread may ask. */
bool kv_copy_is_behind(const struct kv_env *e);
/* Returns the bytes of the copy so far. */
size_t kv_copy_bytes(const struct kv_copy *c);
/* Puts the copy in the place of the original, after a last step of a copy with
 * `to` NULL that nothing was written after. All readers and cursors of *e must be freed. A crash
 * leaves the one or the other, both whole; an error leaves *e as it was. */
err_t kv_copy_swap(struct kv_copy *c, struct kv_env **e) MUST_USE;
/* Frees the copy in any case. Unless it was swapped or `stays` its files are removed. Returns the
 * environment that has lost its name, the original or the copy, or NULL. The caller closes it. */
struct kv_env *kv_copy_end(struct kv_copy *c, bool stays) MUST_USE;
/* Gives some of its blocks back: to close a large one at once takes long. True if it may be closed
 * now. */
bool kv_shed(struct kv_env *e);
/* Removes what a copy inside the directory has left there when the process was killed. */
void kv_copy_remove_rests(const char *directory);

/* --- Damaged files --- */

/* Damage that cannot be patched, or a signal that the file causes (server/run has the handler),
 * leaves a note of this name in the environment's directory. */
#define KV_FAULT_NOTE "faulted"
/* Leaves the note; safe in a signal handler. */
void kv_fault_note_in(const char *directory);
/* Notes that a mapped file of the directory could not be read at that offset. It is safe in a
 * signal handler, and needs no room on the disk. */
void kv_fault_note_unreadable(const char *directory, const char *name, uint64_t offset);
/* For a start: reads the pages around each such place again, and writes zeros over those that the
 * disk still cannot read. Readers then find damage there instead of faulting, so the failure is
 * forgotten. Calls progress() before each page, which may take a failing disk long. Returns the
 * number of overwritten pages. */
size_t kv_fault_zero_unreadable(const char *directory, void (*progress)(void));
/* True if the last two processes have both failed on this file. */
bool kv_fault_is_repeated(const char *directory);
/* For each start that keeps the file: removes the note, and remembers it until the next start. */
err_t kv_fault_forget(const char *directory, struct fail *fail) MUST_USE;

/* What the calling thread works on, for a signal handler: a crash or an endless loop is then
 * blamed on that environment. Each write transaction is such work; work within work does not
 * count. */
struct kv_work {
    /* NULL: none. */
    const char *directory;
    /* Tells one piece of work from the next. */
    uint64_t number;
    uint32_t depth;
};
struct kv_work kv_work_of_thread(void);
void kv_work_begin(const char *directory);
void kv_work_end(void);

/* The subdirectory with the immutable files that belong to an environment. */
#define KV_RUNS_DIRECTORY "runs"
/* Moves data.mdb to data.mdb.damaged-<n>, and that subdirectory likewise, and marks the environment
 * as rebuilding, durably: it lacks what others have. now_s, the wall clock, is kept as the mark's
 * time of modification. */
err_t kv_set_aside(const char *directory, int64_t now_s, struct fail *fail) MUST_USE;
/* Makes the same mark for an environment whose file stays. */
err_t kv_set_rebuilding(const struct kv_env *e, int64_t now_s) MUST_USE;
/* True if the mark is there; *since_s is the now_s that it was made with. */
bool kv_is_rebuilding(const char *directory, int64_t *since_s);
/* Removes the mark, durably. */
err_t kv_rebuilt(const struct kv_env *e) MUST_USE;
/* Says that the file cannot be used any longer, and leaves the note. */
void kv_set_damaged(struct kv_env *e);
/* Does the same for damage that a start would not notice, and makes kv_fault_is_repeated() true. */
void kv_condemn(struct kv_env *e);
/* True after either, which a damaged page in the list of slots causes too. Any thread may ask. */
bool kv_is_damaged(const struct kv_env *e);

/* Compares those of about `bytes` of the file, from *page on, that are in the system's cache with
 * what the disk has, and writes each page again that differs or cannot be read. Other pages are
 * checked when they are read. Advances *page, to 0 at the end of the file, and adds to *rewritten.
 * t is the writer. */
err_t kv_scrub_cached(struct kv_txn *t, uint64_t *page, size_t bytes, uint64_t *rewritten) MUST_USE;

/* --- Transactions --- */

/* Makes a reader. It begins as reset: renew it before use. */
err_t kv_reader_new(struct kv_env *e, struct kv_txn **out) MUST_USE;
/* Lets the reader see the newest commit. */
err_t kv_reader_renew(struct kv_txn *t) MUST_USE;
/* Lets go of what the reader sees, so that its pages can be used again. */
void kv_reader_reset(struct kv_txn *t);
void kv_reader_free(struct kv_txn *t);

/* While this is on, the reader's cursors return ERR_WOULD_BLOCK instead of waiting for a page that
 * is not in memory (kv_cold.h). A cursor then stands nowhere. */
void kv_reader_leave_cold(struct kv_txn *t, bool is_on);
/* Returns ERR_WOULD_BLOCK if the reader leaves cold pages alone, and these bytes of its file begin
 * in one. */
err_t kv_reader_may_touch(struct kv_txn *t, struct bytes bytes) MUST_USE;
/* True if the reader has lately found the page of this byte in memory. It does not ask the
 * system. */
bool kv_reader_knows_warm(const struct kv_txn *t, const uint8_t *at);
/* After ERR_WOULD_BLOCK: has the system read the missing pages, without waiting for them. Returns
 * the number of the page to wait for. The reader may have been reset since. */
uint64_t kv_reader_fetch(struct kv_txn *t);
/* Lets the reader forget which pages are in memory, if that is due. */
void kv_reader_age(struct kv_txn *t);
/* True if the reader has met a cold page since it was last told to leave them. */
bool kv_reader_has_missed(const struct kv_txn *t);
/* True if that page has arrived. It may be any number. */
bool kv_reader_has_fetched(struct kv_txn *t, uint64_t page);

/* Begins to write. Waits for another writer to end. */
err_t kv_write_begin(struct kv_env *e, struct kv_txn **out) MUST_USE;
/* Makes what was written durable, and ends the transaction in any case. Returns ERR_DISK_FULL, also
 * where the slots would grow beyond map_bytes; or ERR_IO, which is final: the environment must not
 * be written again. */
err_t kv_write_commit(struct kv_txn *t) MUST_USE;
void kv_write_abort(struct kv_txn *t);
/* Commits if err is OK. Otherwise it aborts, and returns err. */
MUST_USE static inline err_t kv_write_end(struct kv_txn *t, err_t err)
{
    if (err == OK)
        return kv_write_commit(t);
    kv_write_abort(t);
    return err;
}
/* True if t has met a damaged page since it began or was renewed. A commit then returns
 * ERR_CORRUPT, because callers pass over damaged values, and would so lose what they had to change
 * in that page. */
bool kv_has_met_damage(const struct kv_txn *t);
/* Makes the slot exist, if it does not. Readers see it from their next renew on. ERR_FULL: there is
 * no such number. */
err_t kv_slot_create(struct kv_txn *t, uint32_t slot) MUST_USE;
/* Deletes all entries of the slot, which may not exist. */
err_t kv_slot_empty(struct kv_txn *t, uint32_t slot) MUST_USE;
/* Deletes the first entries of a slot, of about so many bytes. However large the slot is, that
 * needs a few free pages only, wherever they lie. */
err_t kv_slot_cut(struct kv_txn *t, uint32_t slot, size_t bytes) MUST_USE;

/* Returns the bytes of the slot's pages; 0: there is no such slot. O(1). */
size_t kv_slot_bytes(struct kv_txn *t, uint32_t slot);
/* Returns the same of all slots. O(slots_max). */
size_t kv_slots_bytes(struct kv_txn *t);

/* --- Entries --- */

/* Returns a value that a cursor has returned, if it is the version that was written last. If its
 * page was lost or overwritten, returns zero bytes, which no valid value has. Cursors do not touch
 * a value, so each must pass through here before it is trusted. version is its value_version(), or
 * NULL if the caller does not know that. */
struct bytes kv_checked_as(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value,
                           const uint32_t *version);
static inline struct bytes kv_checked(struct kv_txn *t, uint32_t slot, struct bytes key,
                                      struct bytes value)
{
    return kv_checked_as(t, slot, key, value, NULL);
}
/* Returns a value as kv_checked() does; or ERR_NOT_FOUND, also when the slot does not exist. */
err_t kv_get(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes *value) MUST_USE;
/* Adds or replaces an entry. ERR_DISK_FULL: the map is full. ERR_FULL: the transaction is too big;
 * abort it and do less. */
err_t kv_put(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value) MUST_USE;
/* Returns about how many pages the writer has put into so far, where keys come in order. LMDB keeps
 * the memory of each of a transaction's pages for later ones, so an environment costs from then on
 * what its largest transaction did. */
uint64_t kv_write_pages(const struct kv_txn *t);
/* Adds to that count pages that are still to be put. */
void kv_write_expect(struct kv_txn *t, uint64_t pages);
/* Does what kv_put() does, faster, for a key behind all others of the slot. */
err_t kv_append(struct kv_txn *t, uint32_t slot, struct bytes key, struct bytes value) MUST_USE;
/* Deletes an entry, or returns ERR_NOT_FOUND. */
err_t kv_del(struct kv_txn *t, uint32_t slot, struct bytes key) MUST_USE;

/* Makes a cursor over a slot, or returns ERR_NOT_FOUND if there is no such slot. It is to be freed
 * before the transaction ends. In a reader it survives reset and renew, and stands nowhere then. */
err_t kv_cursor_new(struct kv_txn *t, uint32_t slot, struct kv_cursor **out) MUST_USE;
void kv_cursor_free(struct kv_cursor *c);
/* Does what kv_checked() does, in the cursor's transaction and slot. */
struct bytes kv_cursor_checked(struct kv_cursor *c, struct bytes key, struct bytes value);
/* Says that a cursor goes over entries in order, by steps or by seeking one after the
 * other: pages to come are read before it is there, as they are for readers that step forward. */
void kv_cursor_walks(struct kv_cursor *c);
/* Ends that for a reader's cursor, which other reads use next. A writer's goes on. */
void kv_cursor_end_walk(struct kv_cursor *c);
/* Says whether a reader's cursor that takes a few steps will probably take many. Its readahead then
 * begins with the full window. Otherwise it begins with two pages after each seek, and doubles. */
void kv_cursor_set_scans(struct kv_cursor *c, bool scans);
/* Moves to the first entry >= key. */
err_t kv_seek(struct kv_cursor *c, struct bytes key, struct bytes *key_out,
              struct bytes *value_out) MUST_USE;
/* Moves to the last entry of all. */
err_t kv_last(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out) MUST_USE;
/* Move on from the entry that the cursor stands on after a successful call. */
err_t kv_next(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out) MUST_USE;
err_t kv_prev(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out) MUST_USE;
/* Does what kv_next() does, and asks for nothing ahead. */
err_t kv_next_quietly(struct kv_cursor *c, struct bytes *key_out, struct bytes *value_out);
/* Moves to the last entry < key. */
err_t kv_seek_before(struct kv_cursor *c, struct bytes key, struct bytes *key_out,
                     struct bytes *value_out) MUST_USE;

#endif
