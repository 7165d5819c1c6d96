import Base
import EtcdFiles
import Testing

@Suite struct StoredRevisionTests {
    @Test func aNameHoldsRevisionPlaceAndDeletionMark() {
        let name: Bytes = [0, 0, 0, 0, 0, 0, 1, 2, 0x5f, 0, 0, 0, 0, 0, 0, 0, 3]
        #expect(StoredRevision(name) == StoredRevision(main: 258, sub: 3, isDeletion: false))
        #expect(StoredRevision(name.appending("t"))?.isDeletion == true)
        #expect(StoredRevision(name.appending("x")) == nil)
        #expect(StoredRevision(name[0..<16]) == nil)
    }
}
