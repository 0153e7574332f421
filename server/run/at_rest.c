/* See at_rest.h. */
#include "server/run/at_rest.h"

#include "cql/base/order.h"

#include <link.h>
#include <malloc.h>
#include <sys/mman.h>
#include <unistd.h>

/* The program's own code lies between these two symbols of the linker. */
extern const char code_begin[] __asm__("_init"), code_end[] __asm__("etext");

/* Unmaps the whole pages between the two addresses. They return when they are used. */
static void unmap_pages(uintptr_t begin, uintptr_t end)
{
    uintptr_t page = (uintptr_t)sysconf(_SC_PAGESIZE);
    begin = (begin + page - 1) & ~(page - 1);
    end &= ~(page - 1);
    if (begin < end)
        (void)!madvise((void *)begin, end - begin, MADV_DONTNEED);
}

/* Code, constants and relocations are in the page cache, and stay there while there is room. The
 * program's own code is left: most of it is in use, and it holds a debugger's breakpoints. */
static int let_go(struct dl_phdr_info *object, size_t size, void *unused)
{
    (void)size;
    (void)unused;
    for (int i = 0; i < object->dlpi_phnum; i++) {
        const ElfW(Phdr) *p = &object->dlpi_phdr[i];
        if (p->p_type != PT_LOAD || p->p_flags & PF_W)
            continue;
        uintptr_t begin = object->dlpi_addr + p->p_vaddr, end = begin + p->p_memsz;
        unmap_pages(begin, min_u64(end, (uintptr_t)code_begin));
        unmap_pages(max_u64(begin, (uintptr_t)code_end), end);
    }
    return 0;
}

void at_rest_give_back(void)
{
    malloc_trim(0);
    dl_iterate_phdr(let_go, NULL);
}
