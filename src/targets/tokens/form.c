#include "form.h"

#include "base/hex.h"

void form_add(struct encoder *out, const char *name, struct slice value)
{
    if (out->length > 0)
        encoder_u8(out, '&');
    encoder_bytes(out, slice_text(name));
    encoder_u8(out, '=');
    percent_encode(out, value);
}
