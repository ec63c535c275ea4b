#include "former_publishers.h"

#include "base/error.h"

int former_publishers_next(struct slice *list, struct former_publisher *ret)
{
    enum { HEAD_SIZE = 4 + 1 + 8 };
    if (list->length < HEAD_SIZE)
        return list->length == 0 ? ERR_END : ERR_CORRUPT;
    *ret = (struct former_publisher){
        .id = get_u32(list->data), .type = list->data[4], .end = get_u64(list->data + 5)};
    *list = slice_of(list->data + HEAD_SIZE, list->length - HEAD_SIZE);
    return text_list_next(list, &ret->name) == 0 && text_list_next(list, &ret->target) == 0
               ? 0
               : ERR_CORRUPT;
}

void former_publishers_append(struct encoder *list, struct former_publisher entry)
{
    encoder_u32(list, entry.id);
    encoder_u8(list, (uint8_t)entry.type);
    encoder_u64(list, entry.end);
    text_list_add(list, entry.name);
    text_list_add(list, entry.target);
}
