// Feeds as asynchronous sequences:
//
//     for try await items in try await conversation.timeline() { … }
//
// yields the whole list after each change. A slow loop receives only the newest list, not every
// version. The loop ends when the feed or the client is closed, or when its task is cancelled. A
// new loop starts with the current list.

extension ConversationFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<ConversationSummary> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            for change in next.changes {
                switch change {
                case let .reset(all): items = all
                case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
                }
            }
            return next.number
        }
    }
}

extension TimelineFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<TimelineItem> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            next.apply(to: &items)
            return next.number
        }
    }
}

extension TimelineChanges {
    func apply(to items: inout [TimelineItem]) {
        for change in changes {
            switch change {
            case let .reset(all): items = all
            case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
            }
        }
    }
}

extension PeopleFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<Person> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            for change in next.changes {
                switch change {
                case let .reset(all): items = all
                case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
                }
            }
            return next.number
        }
    }
}

extension UnreadFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<TotalUnread> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            for change in next.changes {
                switch change {
                case let .reset(all): items = all
                case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
                }
            }
            return next.number
        }
    }
}

extension MessageFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<WatchedMessage> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            for change in next.changes {
                switch change {
                case let .reset(all): items = all
                case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
                }
            }
            return next.number
        }
    }
}

extension StreamedFeed: AsyncSequence {
    public func makeAsyncIterator() -> Lists<StreamedMessage> {
        Lists { received, items in
            guard let next = try await self.next(received: received) else { return nil }
            for change in next.changes {
                switch change {
                case let .reset(all): items = all
                case let .splice(at, remove, insert): items.replace(at, remove, with: insert)
                }
            }
            return next.number
        }
    }
}

extension Signals: AsyncSequence {
    /// Yields each signal once.
    public struct AsyncIterator: AsyncIteratorProtocol {
        let signals: Signals

        public mutating func next() async throws -> Signal? {
            do {
                return try await signals.next()
            } catch is CancellationError {
                return nil
            }
        }
    }

    public func makeAsyncIterator() -> AsyncIterator {
        AsyncIterator(signals: self)
    }
}

/// Iterates over the versions of a feed's list.
public struct Lists<Item: Sendable>: AsyncIteratorProtocol {
    /// Waits for the changes after this number, applies them and returns their number.
    let apply: (Int64, inout [Item]) async throws -> Int64?
    var received: Int64 = 0
    var items: [Item] = []

    init(apply: @escaping (Int64, inout [Item]) async throws -> Int64?) {
        self.apply = apply
    }

    /// Returns the next version of the list. The call confirms the previous one.
    public mutating func next() async throws -> [Item]? {
        do {
            guard let number = try await apply(received, &items) else { return nil }
            received = number
            return items
        } catch is CancellationError {
            return nil
        }
    }
}

extension Array {
    fileprivate mutating func replace(_ at: Int32, _ remove: Int32, with insert: [Element]) {
        replaceSubrange(Int(at)..<Int(at + remove), with: insert)
    }
}

// Needed for lists in SwiftUI.
extension Account: Identifiable {}
extension ConversationSummary: Identifiable {}
extension Device: Identifiable {}
extension StreamedMessage: Identifiable {}
extension TimelineItem: Identifiable {}
