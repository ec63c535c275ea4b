/* fixed_texts.h - texts of errors that programs compare.
 *
 * Do not reword them: stored attempts and the centres of other versions have them too. */
#ifndef POSTOFFICE_STORAGE_MODEL_FIXED_TEXTS_H
#define POSTOFFICE_STORAGE_MODEL_FIXED_TEXTS_H

/* The start of an attempt's error if the message does not fit its template or Pub/Sub. */
#define TEXT_NEVER_SENT "never sent: "

/* The start of an attempt's error if the target's certificate is not for its host. */
#define TEXT_OTHER_HOST "SSL: no alternative certificate subject name matches"

/* The detail of a 404 that means an unknown route, and not a missing object. */
#define TEXT_NO_SUCH_PATH "There is no such path."

#endif
