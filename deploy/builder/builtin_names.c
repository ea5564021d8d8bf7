// Keeps the programs' own glibc from loading the modules in the machine's nsswitch.conf, which are built for another
// glibc. "files" and "dns" are part of libc.so.6.
#include <nss.h>

__attribute__((constructor(102))) static void use_builtin_name_services(void) {
  __nss_configure_lookup("passwd", "files");
  __nss_configure_lookup("group", "files");
  __nss_configure_lookup("hosts", "files dns");
}
