import Base
import Testing

@testable import Archive
@testable import ArchiveStores

@Suite("Archive settings and times")
struct ArchiveSettingsTests {
    @Test(
        "One instant, as people and `date` write it",
        arguments: [
            "2028-02-29T23:30:00.250Z", "2028-03-01T01:30:00.250999+02:00", "2028-02-29t18:00:00,25-0530", "2028-02-29 23:30:00.25 UTC",
            "2028-03-01 00:30:00.250+01",
        ])
    func times(text: String) throws {
        #expect(try WallTime.parse(text) == 1_835_479_800_250)
        #expect(WallTime.text(1_835_479_800_250) == "2028-02-29T23:30:00.250Z")
    }

    @Test("Every day is read as it is written")
    func days() throws {
        for day in stride(from: UInt64(0), to: 60_000, by: 7) {
            #expect(try WallTime.parse(WallTime.text(day * 86_400_001)) == day * 86_400_001)
        }
        for text in ["2027-02-29T00:00:00Z", "2027-13-01T00:00:00Z", "2027-01-01T24:00:00Z", "2027-01-01T00:00:00Zx", ""] {
            #expect(throws: WallTime.Fault.malformed) { try WallTime.parse(text) }
        }
        #expect(throws: WallTime.Fault.ambiguous) { try WallTime.parse("2027-01-01 10:00") }
    }

    @Test("Old times keep their whole seconds, and a forgotten one has no revision")
    func appliedTimes() {
        var times = AppliedTimes(capacity: 64)
        for step in UInt64(1)...300 { times.note(applied: Index(step), revision: step, wallMs: 100 * step + 50) }
        #expect([149, 5_000, 30_049].map { times.revision(at: $0, nowMs: 400_000) } == [nil, 49, 299])
        // The clock is set back.
        times.note(applied: 301, revision: 301, wallMs: 20_000)
        times.note(applied: 302, revision: 302, wallMs: 302_000)
        #expect([19_000, 25_000].map { times.revision(at: $0, nowMs: 400_000) } == [189, 301])
        for step in UInt64(303)...400 { times.note(applied: Index(step), revision: step, wallMs: 1_000 * step) }
        #expect([5_000, 390_500].map { times.revision(at: $0, nowMs: 400_000) } == [nil, 390])
    }

    @Test("A member names no revision for a time at which it was behind, also after thinning")
    func lateEntries() {
        var times = AppliedTimes(capacity: 64)
        times.note(applied: 1, revision: 1, wallMs: 1_000)
        times.note(applied: 2, revision: 1, wallMs: 9_000, earliestMs: 3_000)
        times.note(applied: 3, revision: 2, wallMs: 9_050, earliestMs: 3_000)
        for step in UInt64(4)...100 {
            times.note(applied: Index(step), revision: step, wallMs: 9_000 + 20 * step)
            #expect([2_000, 5_000, 9_020].map { times.revision(at: $0, nowMs: 400_000) } == [1, nil, nil])
        }
    }

    @Test("A key is the same in every form, and a password is none")
    func keys() throws {
        let (raw, id) = (Bytes(0..<32), "86517456")
        let utf16 = Bytes([0xff, 0xfe] + (raw.hex + "\r\n").utf8.flatMap { [$0, 0] })
        for form in [raw, utf16, Bytes(utf8: "\u{feff}\(raw.hex.uppercased())\r\n"), Bytes(utf8: base64(raw) + "\n")] {
            #expect(try ArchiveKey(form)?.keyID == id)
        }
        for form in ["", "hunter2", String(raw.hex.dropLast())] { #expect(try ArchiveKey(Bytes(utf8: form)) == nil) }
    }

    @Test("AWS's files are read by section")
    func profiles() {
        let text = "# a\r\n[default]\r\nregion=a\r\n[profile  b] ; c\r\ns3 =\r\n  region = nested\r\nRegion: 'b=c' # d\r\n;region=d\r\n"
        #expect(AWSProfile.settings(in: text, sections: ["profile b"]) == ["region": "b=c", "s3.region": "nested"])
    }

    @Test(
        "Each partition has botocore's domain",
        arguments: [
            ("eu-west-1", "amazonaws.com"), ("us-gov-west-1", "amazonaws.com"), ("cn-north-1", "amazonaws.com.cn"),
            ("eusc-de-east-1", "amazonaws.eu"), ("us-iso-east-1", "c2s.ic.gov"), ("us-isob-east-1", "sc2s.sgov.gov"),
            ("eu-isoe-west-1", "cloud.adc-e.uk"), ("us-isof-south-1", "csp.hci.ic.gov"),
        ])
    func partitions(region: String, domain: String) {
        #expect(AWSProfile.amazon("s3", in: region) == "https://s3.\(region).\(domain)")
    }

    /// It only reads the settings. No test may contact these addresses.
    @Test("The metadata service's address")
    func metadataAddress() throws {
        func url(_ variables: [String: String]) throws -> String { try InstanceRole(AWSProfile { variables[$0] }).url }
        #expect(try url([:]) == "http://169.254.169.254")
        #expect(try url(["AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE": "IPv6"]) == "http://[fd00:ec2::254]")
        #expect(try url(["AWS_EC2_METADATA_SERVICE_ENDPOINT": "http://127.0.0.1:1/a/"]) == "http://127.0.0.1:1/a")
        #expect(throws: ArchiveError.self) { try url(["AWS_EC2_METADATA_SERVICE_ENDPOINT": "127.0.0.1"]) }
    }

    @Test("URLs")
    func urls() throws {
        #expect(try ArchiveURL("FILE://localhost/a%20b//100%/").place == .directory("/a b/100%"))
        #expect(try ArchiveURL("s3://b//p/q/?region=r").place == .bucket("b", prefix: "p/q/", parameters: ["region": "r"]))
        #expect(try ArchiveURL("s3://b").place == .bucket("b", prefix: "", parameters: [:]))
        for text in ["s3://", "s3://b/../c", "s3://b?secret=x", "https://b/p", "file://a/b"] {
            #expect(throws: ArchiveError.self) { try ArchiveURL(text) }
        }
    }

    @Test("S3's XML")
    func xml() {
        let page = S3XML(#"<R xmlns="x"><KeyCount>2</KeyCount><Key/><Key>a&amp;&#34;&#x41;</Key><Key>b</Key></R>"#)
        #expect(page.all("R").first?["Key"] == "a&\"A")
        #expect(page.all("Key").count == 2)
    }
}
