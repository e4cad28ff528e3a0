#if canImport(UIKit)
import Rove
import UserNotifications

private struct Delivered: Sendable {
    let id: String
    let conversation: String
    let texts: [Int64: String]
}

extension RoveApp {
    /// Removes each delivered notification when one of its messages is deleted, edited or gone.
    func watchNotifications() {
        watcher?.cancel()
        watcher = Task { [phone] in await removeOutdated(on: phone) }
    }
}

private func removeOutdated(on phone: Phone) async {
    let all = await delivered()
    await withTaskGroup(of: Void.self) { group in
        for one in all where !one.texts.isEmpty {
            group.addTask {
                guard (try? await phone.outdated(conversation: one.conversation, shown: one.texts)) != nil else { return }
                UNUserNotificationCenter.current().removeDeliveredNotifications(withIdentifiers: [one.id])
            }
        }
    }
}

private func delivered() async -> [Delivered] {
    await withCheckedContinuation { continuation in
        UNUserNotificationCenter.current().getDeliveredNotifications { @Sendable shown in
            let all = shown.map(\.request).compactMap { request in
                request.content.roveConversation.map {
                    Delivered(id: request.identifier, conversation: $0, texts: request.content.roveTexts)
                }
            }
            continuation.resume(returning: all)
        }
    }
}
#endif
