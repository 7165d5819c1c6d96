// The dashboard's files and the OpenAPI document, built into the program.

#pragma once

typedef struct {
    const char *_Nonnull name;
    // Ends with a zero byte.
    const unsigned char *_Nonnull text;
} page_file;

extern const page_file *_Nonnull const page_files;
extern const long page_file_count;
