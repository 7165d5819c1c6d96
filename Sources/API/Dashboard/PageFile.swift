import Base
import CPage
import GRPC

/// A file that is built into the program: the OpenAPI document, and the page.
struct PageFile: Sendable {
    var path: String
    var contentType: String
    /// Shared by all answers.
    private let content: Bytes

    private init(_ file: page_file) {
        let name = String(cString: file.name)
        path = name == "index.html" ? "/" : "/\(name)"
        contentType = Self.contentTypes[name.split(separator: ".").last!]!
        content = Bytes(utf8: String(cString: file.text))
    }

    private static let contentTypes: [Substring: String] = [
        "css": "text/css; charset=utf-8", "html": "text/html; charset=utf-8", "js": "text/javascript; charset=utf-8",
        "json": "application/json", "svg": "image/svg+xml",
    ]
    private static let embedded = (0..<page_file_count).map { PageFile(page_files[$0]) }
    private static let certificatePath = "/certificate.html"

    /// The files that are served at their paths.
    static let all = embedded.filter { $0.path != certificatePath }

    /// Replaces the page for a browser that has no client certificate and cannot sign in.
    static let certificateRequired = Reply(
        401, contentType: "text/html; charset=utf-8", body: embedded.first { $0.path == certificatePath }!.content,
        fields: [
            ("Cache-Control", "no-store"), ("WWW-Authenticate", "Bearer"),
            ("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"),
        ], cause: .unauthenticated)

    /// The page is of this program's making alone: nothing from outside may run in it, or frame it.
    var reply: Reply {
        Reply(
            200, contentType: contentType, body: content,
            fields: [
                ("Cache-Control", "no-cache"),
                ("Content-Security-Policy", "default-src 'self'; connect-src 'self' http: https:; frame-ancestors 'none'"),
            ])
    }
}
