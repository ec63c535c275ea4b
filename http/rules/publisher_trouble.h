/* publisher_trouble.h - words the trouble of a publisher: its cause, title, amount and remedy.
 * No I/O, no clock. Thread: any. */
#ifndef POSTOFFICE_HTTP_PUBLISHER_TROUBLE_H
#define POSTOFFICE_HTTP_PUBLISHER_TROUBLE_H

#include "http/rules/diagnosis.h"
#include "http/rules/troubles.h"

enum { PUBLISHER_TROUBLE_CAUSE_SIZE = 32 };

/* Returns a few words, such as "answers 500", which may be in `text`. */
const char *publisher_trouble_cause(const struct publisher_view *view, enum cause cause,
                                    char text[PUBLISHER_TROUBLE_CAUSE_SIZE]);

/* Returns a line in the list's arena, such as "crm.example returns 500". Publishers with the same
 * host and cause have the same title. Its words suit customers too. */
const char *publisher_trouble_title(struct trouble_list *list, const struct publisher_view *view,
                                    enum cause cause);

/* Counts the messages that wait or, if the cause holds none back, those that it is about. */
uint64_t publisher_trouble_messages(const struct publisher_view *view,
                                    const struct diagnosis *diagnosis);

/* Returns the one step that helps soonest, of those that the diagnosis advises. */
const char *publisher_trouble_remedy(const struct publisher_view *view,
                                     const struct diagnosis *diagnosis);

#endif
