/* nodetool listbackups and clearbackup. */
#include "server/admin/route_tools.h"
#include "server/backup/commands/job.h"

static void listed(struct job *j)
{
    job_end(j, job_has_failed(j) ? NULL : json_pack("{s:O}", "backups", j->io.result));
}

/* POST {"directory", "key_file"} → {"directory", "backups": the summaries of IO_CATALOG}. It is a
 * POST because it reads any path, and uses the node's credentials. */
void route_listbackups(struct admin_request *r)
{
    static const struct job_calls calls = {.command = "listbackups"};
    struct job *j = job_new(r, &calls, 0);
    if (j)
        job_do(j, IO_CATALOG, "reading the manifests", listed);
}

static void removed(struct job *j)
{
    job_end(j, job_has_failed(j) ? NULL : json_pack("{s:I}", "pieces", (json_int_t)j->io.count));
}

/* POST {"directory", "tag", "key_file"} → {"pieces": those removed, as no other backup uses them} */
void route_clearbackup(struct admin_request *r)
{
    static const struct job_calls calls = {
        .command = "clearbackup", .outlives_client = true, .is_exclusive = true};
    if (admin_text(r, "tag") == NULL)
        admin_refuse(r, 400, "the tag of a backup is required");
    struct job *j = r->answered ? NULL : job_new(r, &calls, 0);
    if (j)
        job_do(j, IO_REMOVE, "removing files", removed);
}
