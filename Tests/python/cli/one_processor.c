// Preloaded into the command line. Swift's task pool is as wide as sysconf says, whatever the affinity.

#include <unistd.h>

long __sysconf(int name);

long sysconf(int name) { return name == _SC_NPROCESSORS_CONF || name == _SC_NPROCESSORS_ONLN ? 1 : __sysconf(name); }
