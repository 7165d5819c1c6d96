import Glibc

/// FileManager takes a failed `readdir` for the end of the listing, creates folders with mode 777 first, and syncs none.
package enum Folder {
    /// In no order, and without `.` and `..`. A relative path starts at the open folder `base`.
    package static func names(
        in path: String, from base: Int32 = AT_FDCWD, where isWanted: (String) -> Bool = { _ in true }
    ) throws(FileError) -> [String] {
        let descriptor = openat(base, path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw FileError(call: "open", path: path) }
        guard let listing = fdopendir(descriptor) else {
            defer { close(descriptor) }
            throw FileError(call: "open", path: path)
        }
        defer { closedir(listing) }
        var names: [String] = []
        while true {
            errno = 0
            guard let entry = readdir(listing) else { break }
            let start = UnsafeRawPointer(entry) + MemoryLayout<dirent>.offset(of: \.d_name)!
            let name = String(cString: start.assumingMemoryBound(to: CChar.self))
            if name != ".", name != "..", isWanted(name) { names.append(name) }
        }
        guard errno == 0 else { throw FileError(call: "readdir", path: path) }
        return names
    }

    /// `mkdir -p`, and a sync of each folder that got a new name.
    package static func make(_ path: String, mode: mode_t) throws(FileError) {
        let parent = parent(of: path)
        if parent != path, access(parent, F_OK) != 0, errno == ENOENT { try make(parent, mode: mode) }
        if mkdir(path, mode) == 0 { return try sync(parent) }
        guard errno == EEXIST else { throw FileError(call: "mkdir", path: path) }
    }

    /// Some network file systems cannot sync a folder. That is an error only if the sync `isRequired`.
    package static func sync(_ path: String, isRequired: Bool = false) throws(FileError) {
        let descriptor = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC)
        guard descriptor >= 0 else { throw FileError(call: "open", path: path) }
        defer { close(descriptor) }
        guard fsync(descriptor) == 0 || errno == EINVAL && !isRequired else { throw FileError(call: "fsync", path: path) }
    }

    package static func parent(of path: String) -> String {
        var parts = path[...]
        while parts.count > 1, parts.last == "/" { parts.removeLast() }
        guard let slash = parts.lastIndex(of: "/") else { return "." }
        return slash == parts.startIndex ? "/" : String(parts[..<slash])
    }
}
