import COpenSSL
import Glibc

extension CertificateReport {
    /// The names and addresses of the first certificate in a file, as `CertificateMaker.Purpose.member` takes them.
    public static func hosts(in file: String) throws(TLSFailure) -> [String] {
        ERR_clear_error()
        var hosts: [String] = []
        try PEMFile(file).forEachCertificate { certificate, isFirst in
            guard isFirst, let names = OpaquePointer(X509_get_ext_d2i(certificate, NID_subject_alt_name, nil, nil)) else { return true }
            defer { GENERAL_NAMES_free(names) }
            hosts = (0..<OPENSSL_sk_num(names)).compactMap {
                host(OPENSSL_sk_value(names, $0).assumingMemoryBound(to: GENERAL_NAME.self).pointee)
            }
            return true
        }
        return hosts
    }

    private static func host(_ name: GENERAL_NAME) -> String? {
        if name.type == GEN_DNS, let text = name.d.dNSName?.pointee {
            return String(decoding: UnsafeBufferPointer(start: text.data, count: Int(text.length)), as: UTF8.self)
        }
        guard name.type == GEN_IPADD, let address = name.d.iPAddress?.pointee, [4, 16].contains(address.length) else { return nil }
        return withUnsafeTemporaryAllocation(of: CChar.self, capacity: Int(INET6_ADDRSTRLEN)) { text in
            let family = address.length == 4 ? AF_INET : AF_INET6
            return inet_ntop(family, address.data, text.baseAddress, socklen_t(text.count)).map { String(cString: $0) }
        }
    }
}
