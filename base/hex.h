/* hex.h - hexadecimal digits, and the percent-encoding of URLs (RFC 3986, section 2.1).
 * Thread: any. */
#ifndef POSTOFFICE_BASE_HEX_H
#define POSTOFFICE_BASE_HEX_H

#include "base/codec.h"

/* Returns the value of a digit of either case, or -1. */
static inline int hex_digit(uint8_t byte)
{
    if (byte >= '0' && byte <= '9')
        return byte - '0';
    byte |= 0x20;
    return byte >= 'a' && byte <= 'f' ? byte - 'a' + 10 : -1;
}

/* Decodes `size` bytes. Returns false unless the text has exactly two digits for each. */
bool hex_decode(struct slice text, uint8_t *ret_bytes, size_t size);
/* Writes two lower-case digits for each byte, and a NUL. Returns the address of the NUL. */
char *hex_encode(char *to, const uint8_t *bytes, size_t size);
/* Writes a UUID as 36 characters and a NUL. */
void hex_encode_uuid(char *to, const uint8_t bytes[16]);

/* Returns whether the byte needs no escape anywhere in a URL. */
bool percent_is_unreserved(uint8_t byte);
/* Appends "%XX". */
void percent_escape(struct encoder *out, uint8_t byte);
/* Appends the text, with all but unreserved bytes escaped. */
void percent_encode(struct encoder *out, struct slice text);
/* Removes "%XX" from the start of the text, and returns its byte. Returns -1 if the text does not
 * begin with such an escape. */
int percent_take(struct slice *text);

#endif
