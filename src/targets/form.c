#include "form.h"

void form_encode(struct encoder *out, struct slice value)
{
    static const char digits[] = "0123456789ABCDEF";
    for (size_t i = 0; i < value.length; i++) {
        uint8_t byte = value.data[i];
        bool plain = (byte >= 'a' && byte <= 'z') || (byte >= 'A' && byte <= 'Z') ||
                     (byte >= '0' && byte <= '9') || byte == '-' || byte == '_' || byte == '.' ||
                     byte == '~';
        if (plain) {
            encoder_u8(out, byte);
        } else {
            encoder_u8(out, '%');
            encoder_u8(out, (uint8_t)digits[byte >> 4]);
            encoder_u8(out, (uint8_t)digits[byte & 15]);
        }
    }
}

void form_add(struct encoder *out, const char *name, struct slice value)
{
    if (out->length > 0)
        encoder_u8(out, '&');
    encoder_bytes(out, slice_text(name));
    encoder_u8(out, '=');
    form_encode(out, value);
}
