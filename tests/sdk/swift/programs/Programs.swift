// Runs one program: `programs NAME SERVER ARGUMENT…`, in an empty directory.

import Foundation
import RoveIOS

let password = "correct horse battery"

@main
enum Programs {
    static func main() async throws {
        let (name, server) = (CommandLine.arguments[1], CommandLine.arguments[2])
        let arguments = Array(CommandLine.arguments[3...])
        switch name {
        case "guide": try await firstProgram()
        case "talk": try await talk(server: server, arguments)
        case "errors": try await errors(server: server)
        case "encryption": try await encryption(server: server)
        case "models": try await models(server: server)
        case "users": try await users(server: server, ofAgent: arguments[1], ofRia: arguments[2])
        case "leave": try await leave(server: server, pid: Int32(arguments[0])!)
        case "job": try await job(server: server)
        case "push": try await push(server: server, token: arguments[0])
        case "refusals": try await refusals(server: server, token: arguments[0])
        case "safety": try await safety(server: server)
        case "app": try await app(server: server, group: arguments[0])
        case "extension": try await notificationExtension()
        case "launch":
            killAfter(changes: Int(arguments[1])!)
            RoveApp.open(appGroup: arguments[0].isEmpty ? nil : arguments[0])
        default: fail("there is no program \(name)")
        }
    }
}

/// Prints a line at once, also into a pipe.
func say(_ line: String) {
    FileHandle.standardOutput.write(Data("\(line)\n".utf8))
}

func fail(_ what: String, file: String = #fileID, line: Int = #line) -> Never {
    FileHandle.standardError.write(Data("\(file):\(line): \(what)\n".utf8))
    exit(1)
}

func expect<Value: Equatable>(_ found: Value, _ expected: Value, file: String = #fileID, line: Int = #line) {
    if found != expected { fail("expected \(expected), found \(found)", file: file, line: line) }
}

/// Waits until a condition holds, for at most a minute.
@MainActor
func until(file: String = #fileID, line: Int = #line, _ holds: () async throws -> Bool) async throws {
    let deadline = ContinuousClock.now + .seconds(60)
    while try await !holds() {
        if .now > deadline { fail("the condition never held", file: file, line: line) }
        try await Task.sleep(for: .milliseconds(10))
    }
}

func signUp(_ handle: String, at server: String) async throws -> Client {
    try await Client.signUp(server: server, handle: handle, password: password, options: Options(store: "\(handle).db"))
}

extension Data {
    init(hex: String) {
        let digits = Array(hex)
        self.init(stride(from: 0, to: digits.count, by: 2).map { UInt8(String(digits[$0...$0 + 1]), radix: 16)! })
    }
}

extension [TimelineItem] {
    var texts: [String] { filter { $0.kind == .message }.map(\.text) }
}
