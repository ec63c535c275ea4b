/* inbox_secret.h - which secret of an inbox a request is signed with, while two are accepted and
 * its kind has room for only one signature. Thread: any; plain data. */
#ifndef POSTOFFICE_STORAGE_MODEL_INBOX_SECRET_H
#define POSTOFFICE_STORAGE_MODEL_INBOX_SECRET_H

enum inbox_secret {
    INBOX_SECRET_ANY, /* There is nothing to choose. */
    INBOX_SECRET_OLD,
    INBOX_SECRET_NEW,
};

#endif
