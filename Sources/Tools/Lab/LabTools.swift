import CLI

package let labTools: [String: any Tool.Type] = [
    "simulate": SimulateArguments.self, "check-history": CheckHistoryArguments.self, "lab report": LabReportArguments.self,
]
