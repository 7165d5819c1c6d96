import CLI

package let benchTools: [String: any Tool.Type] = ["bench": BenchArguments.self]
