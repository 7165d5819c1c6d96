import CLI

package let migrateTools: [String: any Tool.Type] = [
    "inspect": InspectArguments.self, "backup": BackupArguments.self, "restore": RestoreArguments.self, "import": ImportArguments.self,
    "export": ExportArguments.self, "mirror": MirrorArguments.self, "archive": ArchiveArguments.self, "revert": RevertArguments.self,
    "etcd-snapshot": EtcdSnapshotArguments.self,
]
