import Base
import Client
import Keyspace
import Testing

@testable import Console

@Suite("How results are printed")
struct ResultPrinterTests {
    private let get = Operation.get(key: "k")

    private func text(_ style: Style, _ result: OperationResult, _ operation: Operation) -> (String, String, ToolExit) {
        let printed = ResultPrinter(style).printed(result, of: operation, revision: 7)
        return (String(decoding: printed.output, as: UTF8.self), printed.errors, printed.code)
    }

    @Test("In a shell: the value as it is, a list as JSON, nothing for a missing key")
    func plain() {
        #expect(text(.plain, .pong, .ping) == ("PONG\n", "", .done))
        #expect(text(.plain, .value(.data("a b\"c"), revision: 3), get) == ("a b\"c\n", "", .done))
        #expect(
            text(.plain, .value(.list(ItemList(["cat", "a\"b"] as [Bytes])), revision: 3), get) == ("[\"cat\",\"a\\\"b\"]\n", "", .done))
        #expect(text(.plain, .value(nil, revision: 0), get) == ("", "key not found: k\n", .noSuchKey))
        #expect(text(.plain, .set, .set(key: "k", value: .data("v"))) == ("OK\n", "", .done))
        #expect(text(.plain, .length(0), .strlen(key: "k")) == ("0\n", "", .done))
        #expect(text(.plain, .deleted(previous: .data("v")), .delete(key: "k")) == ("v\n", "", .done))
        #expect(text(.plain, .deleted(previous: nil), .delete(key: "k")) == ("", "key not found: k\n", .noSuchKey))
        #expect(text(.plain, .appended(length: 9), .append(key: "k", suffix: "v")) == ("OK\n", "", .done))
        let keys = Operation.keys(prefix: "", startAfter: "", limit: 0)
        #expect(text(.plain, .keys(["a", "b c"]), keys) == ("a\nb c\n", "", .done))
        #expect(text(.plain, .keys([]), keys) == ("", "", .done))
    }

    @Test("Keys with their values are a line each, whatever they hold")
    func entries() {
        let list = KeyEntry(key: "a b", value: .list(["x\n"]), created: 1, modified: 2, version: 3, lease: 4)
        let data = KeyEntry(key: "k", value: .data("1\n2"), created: 5, modified: 5, version: 1)
        #expect(String(decoding: ResultPrinter.lines([list, data]), as: UTF8.self) == "\"a b\" [\"x\\n\"]\nk $'1\\n2'\n")
        #expect(ResultPrinter.json(list).text == #"{"key":"a b","value":["x\n"],"revision":2,"created":1,"version":3,"lease":4}"#)
    }

    @Test("Bytes that are no text go to a shell untouched")
    func binary() {
        let printed = ResultPrinter(.plain).printed(.value(.data([0xff, 0x00]), revision: 1), of: get, revision: 1)
        #expect(printed.output == [0xff, 0x00, 0x0a])
    }

    @Test("At the prompt: values in quotes, a missing one as (nil)")
    func prompt() {
        #expect(text(.prompt, .value(.data("a \"b\""), revision: 3), get) == ("\"a \\\"b\\\"\"\n", "", .done))
        #expect(text(.prompt, .value(nil, revision: 0), get) == ("(nil)\n", "", .noSuchKey))
        #expect(text(.prompt, .deleted(previous: nil), .delete(key: "k")) == ("(nil)\n", "", .noSuchKey))
        #expect(text(.prompt, .keys(["a", "b c"]), .keys(prefix: "", startAfter: "", limit: 0)) == ("a\n\"b c\"\n", "", .done))
    }

    @Test("As JSON: one object a line")
    func json() {
        #expect(text(.json, .pong, .ping).0 == #"{"message":"PONG"}"# + "\n")
        #expect(text(.json, .value(.data("é\n"), revision: 3), get).0 == #"{"key":"k","value":"é\n","revision":3}"# + "\n")
        #expect(
            text(.json, .value(.data("v"), revision: 3, created: 1, version: 2), get).0
                == #"{"key":"k","value":"v","revision":3,"created":1,"version":2}"# + "\n")
        #expect(text(.json, .value(nil, revision: 0), get) == (#"{"key":"k","value":null,"revision":0}"# + "\n", "", .noSuchKey))
        #expect(
            text(.json, .value(.data([0xff, 0xfe]), revision: 3), get).0 == #"{"key":"k","value":{"base64":"//4="},"revision":3}"# + "\n")
        #expect(text(.json, .set, .set(key: "k", value: .data("v"))).0 == #"{"key":"k","revision":7}"# + "\n")
        #expect(text(.json, .length(3), .strlen(key: "k")).0 == #"{"key":"k","length":3}"# + "\n")
        #expect(
            text(.json, .deleted(previous: .list(ItemList())), .delete(key: "k")).0 == #"{"key":"k","previous":[],"revision":7}"# + "\n")
        #expect(text(.json, .appended(length: 9), .append(key: "k", suffix: "v")).0 == #"{"key":"k","length":9,"revision":7}"# + "\n")
        #expect(text(.json, .keys(["a"]), .keys(prefix: "", startAfter: "", limit: 0)).0 == #"{"keys":["a"]}"# + "\n")
    }

    @Test("A transaction prints one result a line")
    func transaction() {
        let operations: [Operation] = [
            .set(key: "a", value: .data("b")), .get(key: "x"), .get(key: "a"), .keys(prefix: "", startAfter: "", limit: 0),
        ]
        let results: [OperationResult] = [.set, .value(nil, revision: 0), .value(.data("b"), revision: 7), .keys(["a", "b"])]
        func text(_ style: Style) -> String {
            String(
                decoding: ResultPrinter(style).printed(TransactionAnswer(results: results, revision: 7), of: Transaction(operations))
                    .output, as: UTF8.self)
        }
        #expect(text(.plain) == "OK\n(nil)\nb\n[\"a\",\"b\"]\n")
        #expect(text(.prompt) == "OK\n(nil)\n\"b\"\n[\"a\",\"b\"]\n")
        #expect(
            text(.json)
                == #"{"results":[{"key":"a"},{"key":"x","value":null,"revision":0},{"key":"a","value":"b","revision":7},{"keys":["a","b"]}],"revision":7}"#
                + "\n")
    }

    @Test("A transaction whose condition does not hold says so beside its results, and exits with 1")
    func otherwise() {
        let condition = Condition(.key("a"), .equal, .created(0))
        let transaction = Transaction(if: [condition], [.set(key: "a", value: .data("b"))], otherwise: [.get(key: "a")])
        let refused = TransactionAnswer(succeeded: false, results: [.value(.data("x"), revision: 3)], revision: 7)
        #expect(
            ResultPrinter(.plain).printed(refused, of: transaction)
                == Printed(
                    output: Array("x\n".utf8), errors: "condition failed: ran the else branch\n", code: .noSuchKey))
        #expect(
            ResultPrinter(.json).printed(refused, of: transaction)
                == Printed(
                    line: #"{"succeeded":false,"results":[{"key":"a","value":"x","revision":3}],"revision":7}"#, code: .noSuchKey))
        #expect(ResultPrinter(.plain).printed(TransactionAnswer(results: [.set], revision: 8), of: transaction) == Printed(line: "OK"))
        let alone = TransactionAnswer(succeeded: false, results: [], revision: 7)
        #expect(
            ResultPrinter(.prompt).printed(alone, of: Transaction(if: [condition], []))
                == Printed(errors: "condition failed: nothing was changed\n", code: .noSuchKey))
    }

    @Test("A set whose condition does not hold prints nothing, and the key's revision on standard error")
    func conditionalSet() {
        func printed(_ answer: ConditionalWrite, _ expected: UInt64, _ style: Style = .plain) -> Printed {
            ResultPrinter(style).printed(answer, key: "k", expected: expected)
        }
        #expect(printed(.written(revision: 9), 0) == Printed(line: "OK"))
        let there = ConditionalWrite.refused(value: .data("v"), revision: 7)
        #expect(printed(there, 0) == Printed(errors: "not written: k exists, at revision 7\n", code: .noSuchKey))
        #expect(printed(there, 5) == Printed(errors: "not written: k is at revision 7, not 5\n", code: .noSuchKey))
        let missing = ConditionalWrite.refused(value: nil, revision: 0)
        #expect(printed(missing, 5) == Printed(errors: "not written: k does not exist (revision 0)\n", code: .noSuchKey))
        #expect(printed(there, 5, .json) == Printed(line: #"{"key":"k","succeeded":false,"revision":7}"#, code: .noSuchKey))
        #expect(printed(.written(revision: 9), 5, .json) == Printed(line: #"{"key":"k","succeeded":true,"revision":9}"#))
    }

    @Test("Base 64", arguments: [("", ""), ("f", "Zg=="), ("fo", "Zm8="), ("foo", "Zm9v"), ("foobar", "Zm9vYmFy")])
    func base64s(text: String, expected: String) { #expect(base64(Bytes(utf8: text)) == expected) }
}
