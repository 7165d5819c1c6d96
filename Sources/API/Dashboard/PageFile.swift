import Base
import GRPC

/// A file that is built into the program: the OpenAPI document, and the page.
struct PageFile: Sendable {
    var path: String
    var contentType: String
    /// Shared by all answers.
    private let content: Bytes

    private init(path: String, contentType: String, bytes: [UInt8]) {
        self.path = path
        self.contentType = contentType
        content = Bytes(bytes)
    }

    static let all = [
        PageFile(path: "/openapi.json", contentType: "application/json", bytes: PackageResources.openapi_json),
        PageFile(path: "/", contentType: "text/html; charset=utf-8", bytes: PackageResources.index_html),
        PageFile(path: "/style.css", contentType: "text/css; charset=utf-8", bytes: PackageResources.style_css),
        PageFile(path: "/icon.svg", contentType: "image/svg+xml", bytes: PackageResources.icon_svg),
        module("account", PackageResources.account_js),
        module("app", PackageResources.app_js),
        module("chart", PackageResources.chart_js),
        module("clock", PackageResources.clock_js),
        module("cluster", PackageResources.cluster_js),
        module("console", PackageResources.console_js),
        module("diff", PackageResources.diff_js),
        module("dom", PackageResources.dom_js),
        module("editor", PackageResources.editor_js),
        module("feed", PackageResources.feed_js),
        module("fields", PackageResources.fields_js),
        module("folder", PackageResources.folder_js),
        module("health", PackageResources.health_js),
        module("history", PackageResources.history_js),
        module("keys", PackageResources.keys_js),
        module("kubernetes", PackageResources.kubernetes_js),
        module("lab", PackageResources.lab_js),
        module("lease", PackageResources.lease_js),
        module("leases", PackageResources.leases_js),
        module("listing", PackageResources.listing_js),
        module("load", PackageResources.load_js),
        module("log", PackageResources.log_js),
        module("members", PackageResources.members_js),
        module("pager", PackageResources.pager_js),
        module("preview", PackageResources.preview_js),
        module("processes", PackageResources.processes_js),
        module("ring", PackageResources.ring_js),
        module("route", PackageResources.route_js),
        module("sides", PackageResources.sides_js),
        module("story", PackageResources.story_js),
        module("users", PackageResources.users_js),
        module("value", PackageResources.value_js),
        module("versions", PackageResources.versions_js),
        module("watch", PackageResources.watch_js),
    ]

    /// Replaces the page for a browser that has no client certificate and cannot sign in.
    static let certificateRequired = Reply(
        401, contentType: "text/html; charset=utf-8", body: Bytes(PackageResources.certificate_html),
        fields: [
            ("Cache-Control", "no-store"), ("WWW-Authenticate", "Bearer"),
            ("Content-Security-Policy", "default-src 'none'; style-src 'unsafe-inline'; frame-ancestors 'none'"),
        ], cause: .unauthenticated)

    private static func module(_ name: String, _ bytes: [UInt8]) -> PageFile {
        PageFile(path: "/\(name).js", contentType: "text/javascript; charset=utf-8", bytes: bytes)
    }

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
