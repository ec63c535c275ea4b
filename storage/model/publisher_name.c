#include "publisher_name.h"

#include <ctype.h>
#include <stdlib.h>

enum { NAME_LENGTH_MAX = 128 };

bool publisher_name_is_valid(struct slice name)
{
    char text[NAME_LENGTH_MAX + 1] = "";
    char *end;
    if (name.length > NAME_LENGTH_MAX || !topic_name_is_valid(name) || !isalnum(name.data[0]))
        return false;
    memcpy(text, name.data, name.length);
    (void)strtod(text, &end);
    return strchr(text, '~') == NULL && (!isdigit(name.data[0]) || *end != '\0');
}
