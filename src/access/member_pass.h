/* member_pass.h - a token with which a joining node calls a member's API. It proves that the node
 * knows the cluster secret, and is valid for some minutes. It may travel in plain text, so it opens
 * only the list of members.
 * Thread: any. */
#ifndef POSTOFFICE_ACCESS_MEMBER_PASS_H
#define POSTOFFICE_ACCESS_MEMBER_PASS_H

#include "src/access/session.h"

void member_pass_write(const struct session_keys *keys, uint64_t now_s,
                       char text[SESSION_TEXT_SIZE]);
bool member_pass_is_good(const struct session_keys *keys, uint64_t now_s, struct slice text);

#endif
