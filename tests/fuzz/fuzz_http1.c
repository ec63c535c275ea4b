/* HTTP/1.1 through the whole server. Three bytes of an input are not sent: 0xfd stands for 16 KiB
 * of blanks, 0xfe lets the server catch up, and 0xff lets its sweep pass. The first thing that the
 * client gets is a status line. */
#include "whole_server.h"

enum { FILL = 0xfd, SETTLE = 0xfe, PAUSE = 0xff, FILLS_MAX = 40 };

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const char status[] = "HTTP/1.1 ";
    static uint8_t blanks[16384];
    size_t from = 1, fills = 0, waits = 0;
    if (size == 0)
        return 0;
    memset(blanks, ' ', sizeof blanks);
    connect_client(data[0], NULL);
    for (size_t at = 1; at < size; at++) {
        if (data[at] < FILL)
            continue;
        send_bytes(slice_of(data + from, at - from));
        from = at + 1;
        if (data[at] == FILL && fills++ < FILLS_MAX)
            send_bytes(slice_of(blanks, sizeof blanks));
        else if (data[at] == PAUSE && waits++ < 4)
            pause_for_sweep();
        else if (data[at] == SETTLE && waits++ < 16)
            settle();
    }
    send_bytes(slice_of(data + from, size - from));
    disconnect_client();
    FUZZ_CHECK(received.length < strlen(status) ||
               memcmp(received.data, status, strlen(status)) == 0);
    return 0;
}
