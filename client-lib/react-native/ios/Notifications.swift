import Foundation
import UserNotifications

/// The adapter's calls for notifications, in a form that RoveNotificationsModule.mm can use.
@MainActor
@objcMembers
public final class RoveNotificationCalls: NSObject {
    public static var isOpen: Bool { RoveApp.current != nil }

    public static var pushFailure: String? { RoveApp.current?.phone.pushFailure() }

    public static func requestPermission(_ answer: @escaping @MainActor (Bool) -> Void) {
        Task { answer((try? await RoveApp.current?.requestNotifications()) != nil) }
    }

    /// Calls `waiter` once. The adapter keeps a later tap until the next call.
    public static func nextTap(_ waiter: @escaping @MainActor (String) -> Void) {
        RoveApp.current?.onTap = { conversation in
            RoveApp.current?.onTap = nil
            waiter(conversation)
        }
    }

    /// Removes the notifications of a conversation, or with `nil` all those of Rove.
    public static func clear(_ conversation: String?) {
        UNUserNotificationCenter.current().getDeliveredNotifications { @Sendable shown in
            let meant = shown.map(\.request).filter { request in
                guard let own = request.content.roveConversation else { return false }
                return conversation == nil || own == conversation
            }
            UNUserNotificationCenter.current().removeDeliveredNotifications(withIdentifiers: meant.map(\.identifier))
        }
    }
}
