/// The messages of a push, under a name that does not collide with Foundation's `Notification`.
public typealias RoveNotification = Notification
