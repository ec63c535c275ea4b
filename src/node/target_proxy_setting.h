/* target_proxy_setting.h - reads the proxy for deliveries from --target-proxy,
 * --target-proxy-file and --target-no-proxy. Its password is shown nowhere. Thread: any,
 * unless a function says otherwise. */
#ifndef POSTOFFICE_TARGET_PROXY_SETTING_H
#define POSTOFFICE_TARGET_PROXY_SETTING_H

#include "settings.h"
#include "src/targets/address/target_proxy.h"

enum { TARGET_PROXY_FILE_SIZE = 4096 };

/* Overwrites user and password of a URL on the command line, which every user of the machine can
 * read. Thread: main. */
void target_proxy_hide(char *url);

/* Reads the first line of --target-proxy-file; blocks on the disk. Errors: ERR_IO, ERR_INVALID. */
int target_proxy_read(const char *path, char ret_url[TARGET_PROXY_FILE_SIZE], struct error *error);

/* Fills in the proxy and its exceptions; without a proxy its port is 0. Errors: ERR_INVALID,
 * ERR_IO. */
int target_proxy_fill(const struct settings *settings, struct target_proxy *ret_proxy,
                      struct error *error);

#endif
