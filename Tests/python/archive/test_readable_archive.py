"""An archive can be read back, whatever its server or the compression library get wrong."""

import os

BROKEN_DEFLATE = r"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <isa-l/igzip_lib.h>
int isal_deflate_stateless(struct isal_zstream *stream) {
    int result = ((int (*)(struct isal_zstream *))dlsym(RTLD_NEXT, "isal_deflate_stateless"))(stream);
    if (result == COMP_OK) stream->next_out[-1] ^= 1;
    return result;
}
"""


def test_a_range_is_read_by_its_content_range(archiving):
    bucket = archiving.bucket()
    cluster, keys = archiving.cluster()
    for number in range(9):
        keys.put(b"k%d" % number, os.urandom(1 << 20))
    cluster.kill()
    keys = cluster.resume(["--archive", bucket.url])
    cluster.wait_for_archive()
    assert max(map(len, bucket.objects.values())) > 8 << 20
    bucket.range_shift = 0
    assert archiving.restore(url=bucket.url) == keys.all()
    bucket.range_shift = 1
    assert "the S3 server answered" in archiving.refusal(url=bucket.url, status=3)


def test_a_library_that_packs_wrongly_is_not_used(archiving):
    (archiving.directory / "broken.c").write_text(BROKEN_DEFLATE)
    archiving.run("cc", "-shared", "-fPIC", "-o", "broken.so", "broken.c", status=0)
    cluster, keys = archiving.cluster(prefix=["env", f"LD_PRELOAD={archiving.directory}/broken.so"])
    keys.put(b"k", b"packs well " * 1000)
    cluster.wait_for_archive()
    assert archiving.restore() == keys.all()
