/* See give_way.h. */
#include "cql/base/give_way.h"

_Thread_local struct give_way give_way_of_thread;
