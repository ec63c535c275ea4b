/* customer_advice.h - the next step for a customer whose endpoint has trouble.
 *
 * A customer has endpoints and events. It runs the receiving server, and knows nothing of the node.
 * Options have their names of the API, for which the portal shows its labels.
 * No I/O, no clock. Thread: any. */
#ifndef POSTOFFICE_HTTP_CUSTOMER_ADVICE_H
#define POSTOFFICE_HTTP_CUSTOMER_ADVICE_H

#include "http/rules/diagnosis.h"

/* Returns a static text. `diagnosis` is that of `view`, and has a cause. */
const char *customer_advice(const struct publisher_view *view, const struct diagnosis *diagnosis);

#endif
