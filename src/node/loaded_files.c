#include "loaded_files.h"

#include "base/hex.h"

#include <link.h>
#include <stdio.h>
#include <string.h>

/* With all that libcurl brings, there are about 40 files. */
enum { FILES_MAX = 128, BUILD_ID_BYTES_MAX = 32 };

static struct loaded_file {
    char name[32]; /* A copy, since the heap may be corrupt when it is needed. */
    uintptr_t base;
    uintptr_t end;
} files[FILES_MAX];
static size_t file_count;
static char build_id[2 * BUILD_ID_BYTES_MAX + 1] = "unknown";

static size_t aligned(size_t size, size_t alignment)
{
    return (size + alignment - 1) / alignment * alignment;
}

static void read_build_id(uintptr_t base, const ElfW(Phdr) * segment)
{
    /* NOLINTNEXTLINE(performance-no-int-to-ptr): the loader gives an address. */
    const uint8_t *notes = (const uint8_t *)(base + segment->p_vaddr);
    size_t alignment = segment->p_align == 8 ? 8 : 4;
    ElfW(Nhdr) note;
    for (size_t at = 0; at + sizeof note <= segment->p_memsz;) {
        memcpy(&note, notes + at, sizeof note);
        size_t value = aligned(at + sizeof note + note.n_namesz, alignment);
        if (note.n_type == NT_GNU_BUILD_ID && note.n_descsz <= BUILD_ID_BYTES_MAX)
            hex_encode(build_id, notes + value, note.n_descsz);
        at = aligned(value + note.n_descsz, alignment);
    }
}

static int add_file(struct dl_phdr_info *info, size_t size, void *unused)
{
    bool is_program = file_count == 0;
    struct loaded_file *file = &files[file_count++];
    (void)size;
    (void)unused;
    snprintf(file->name, sizeof file->name, "%s",
             is_program ? "postoffice" : basename(info->dlpi_name));
    file->base = info->dlpi_addr;
    for (size_t i = 0; i < info->dlpi_phnum; i++) {
        const ElfW(Phdr) *segment = &info->dlpi_phdr[i];
        if (segment->p_type == PT_LOAD)
            file->end = file->base + segment->p_vaddr + segment->p_memsz;
        if (segment->p_type == PT_NOTE && is_program)
            read_build_id(file->base, segment);
    }
    return file_count == FILES_MAX;
}

void loaded_files_read(void)
{
    dl_iterate_phdr(add_file, NULL);
}

const char *loaded_files_find(uintptr_t address, uintptr_t *ret_offset)
{
    for (size_t i = 0; i < file_count; i++) {
        if (address >= files[i].base && address < files[i].end) {
            *ret_offset = address - files[i].base;
            return files[i].name;
        }
    }
    return NULL;
}

const char *loaded_files_build_id(void)
{
    return build_id;
}
