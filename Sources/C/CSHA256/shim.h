/* OpenSSL 3 deprecates these functions in favour of EVP. But EVP reads openssl.cnf, loads providers, allocates and can fail,
 * and a pure module may do none of that. */
#define OPENSSL_SUPPRESS_DEPRECATED
#include <openssl/sha.h>
