// Sets jemalloc's options in every program that links it. The environment variable MALLOC_CONF overrides them.
#include <jemalloc/jemalloc.h>

// Use huge pages where the system leaves the choice to programs ("madvise", Debian's default): one page fault per 2 MiB
// instead of 512. Return free memory to the system after a minute instead of ten seconds, because the next burst of
// writes needs it again.
const char* malloc_conf =
    "thp:always,dirty_decay_ms:60000"
#if JEMALLOC_VERSION_MAJOR * 100 + JEMALLOC_VERSION_MINOR >= 503
    // By default, a thread trims its cache after every 64 KiB. The coroutines of a few requests allocate that much.
    ",tcache_gc_incr_bytes:4194304"
#endif
    ;
