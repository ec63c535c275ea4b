/* publisher_trouble.h - describes the trouble of a publisher: its cause, title and amount.
 * No I/O, no clock. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_TROUBLE_H
#define POSTOFFICE_HTTP_PUBLISHER_TROUBLE_H

#include "http/rules/diagnosis.h"
#include "http/rules/troubles.h"

enum { PUBLISHER_TROUBLE_CAUSE_SIZE = 32 };

/* Returns the cause in a few words, such as "answers 500". The result may point into `text`. */
const char *publisher_trouble_cause(const struct publisher_view *view, enum cause cause,
                                    char text[PUBLISHER_TROUBLE_CAUSE_SIZE]);

/* Returns a title such as "crm.example returns 500", in the list's arena. Publishers with the same
 * host and cause have the same title. It may be shown to customers too. */
const char *publisher_trouble_title(struct trouble_list *list, const struct publisher_view *view,
                                    enum cause cause);

/* Returns the number of affected messages. That is the backlog if the cause makes messages wait,
 * and otherwise the ambiguous or the dead ones. */
uint64_t publisher_trouble_messages(const struct publisher_view *view,
                                    const struct diagnosis *diagnosis);

#endif
