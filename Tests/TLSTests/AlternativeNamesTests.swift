import COpenSSL
import Testing

@testable import TLS

struct AlternativeNamesTests {
    @Test("A wildcard is valid for one label, and covers any number")
    func wildcards() throws {
        let pem = try CertificateMaker.selfSigned(for: ["*.etcd.svc", "Node1", "fd00::1", "10.0.0.1"], days: 1).certificate
        let bio = BIO_new(BIO_s_mem())
        defer { BIO_free(bio) }
        BIO_puts(bio, pem)
        let parsed = PEM_read_bio_X509(bio, nil, nil, nil)
        defer { X509_free(parsed) }
        let names = AlternativeNames(try #require(parsed))
        let hosts = ["a.etcd.svc", "a.b.etcd.svc", "etcd.svc", "aetcd.svc", "NODE1", "node1.x", "fd00:0::1", "10.0.0.1", "10.0.0.10"]
        let (valid, covered) = (hosts.filter(names.isValid), hosts.filter(names.covers))
        #expect(valid == ["a.etcd.svc", "NODE1", "fd00:0::1", "10.0.0.1"])
        #expect(covered == ["a.etcd.svc", "a.b.etcd.svc", "NODE1"])
    }
}
