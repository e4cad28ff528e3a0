import Observation

/// The messages of a conversation.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class TimelineModel: ScreenModel {
    /// The items, oldest first.
    public private(set) var items: [TimelineItem] = []
    /// The messages that the backend is still writing. Show them after `items`.
    public private(set) var streamed: [StreamedMessage] = []
    /// The newest 1,000 encrypted messages that the server has lost, oldest first.
    public private(set) var lost: [TimelineItem] = []
    public private(set) var title = ""
    /// Who reads new messages, if the conversation is encrypted. Then mark each message without
    /// `isEncrypted`, and show `unaccepted` and `withoutDevice` beside the composer.
    public private(set) var readers: Readers?
    /// The names of the members who are typing.
    public private(set) var typing: [String] = []
    /// False while the list reaches the start of the conversation.
    public private(set) var hasOlder = true
    public private(set) var isLoadingOlder = false
    /// True if the list lacks the newest items, after `showUnread` or because it holds 1,000.
    public private(set) var hasNewer = false
    /// The id of the item at which `showUnread` has opened the list. Scroll to it.
    public private(set) var firstUnread: String?
    /// True if unread messages lie above the screen. Then offer `showUnread` and `markRead`.
    public private(set) var hasUnseen = false

    /// A few screens of messages.
    private static let page: Int32 = 50

    private let client: Client
    private let id: String
    @ObservationIgnored private var feed: TimelineFeed?
    /// The place at which the list opens, and the number of that request.
    @ObservationIgnored private var start = (isAtUnread: false, number: 0)
    /// The positions through which the user has scrolled without a jump.
    @ObservationIgnored private var seen: ClosedRange<Int64>?
    @ObservationIgnored private var isMarking = false

    public init(client: Client, conversationId: String) {
        self.client = client
        id = conversationId
    }

    /// Keeps the model up to date, until the task is cancelled or the client is closed.
    public func run() async {
        await attempt {
            let chat = try await client.conversation(id: id)
            async let people: Void = followPeople(of: chat)
            async let summary: Void = followSummary(of: chat)
            async let streaming: Void = followStreamed(of: chat)
            var number: Int
            repeat {
                number = start.number
                try await followItems(of: chat)
            } while number != start.number && !Task.isCancelled
            try await people
            try await summary
            try await streaming
        }
    }

    /// Opens the list at the first unread message, or else at its end. Call it before `run`.
    public func showUnread() { reopen(atUnread: true) }

    /// Opens the list at its end. The messages that this skips stay unread.
    public func showNewest() { reopen(atUnread: false) }

    private func reopen(atUnread: Bool) {
        start = (atUnread, start.number + 1)
        feed?.close()
        feed = nil
    }

    /// Reports the items on the screen, and whether the scene is active. Call it when either
    /// changes. The items become read, unless the user has not seen an earlier message.
    public func setVisible(_ items: [TimelineItem], hasFocus: Bool) {
        let (positions, old) = (items.compactMap(\.position), seen)
        guard hasFocus, var first = positions.min(), let last = positions.max() else { return seen = nil }
        if let old, old.contains(first - 1) { first = old.lowerBound }
        seen = first...last
        if seen != old { markSeen() }
    }

    private func markSeen() {
        guard !isMarking else { return }
        isMarking = true
        act {
            defer { self.isMarking = false }
            var marked: ClosedRange<Int64>?
            while let seen = self.seen, seen != marked {
                let chat = try await self.client.conversation(id: self.id)
                self.hasUnseen = try await !chat.markSeen(first: seen.lowerBound, last: seen.upperBound)
                marked = seen
            }
        }
    }

    /// Adds older items. Call it when the first row appears.
    public func loadOlder() {
        guard let feed, hasOlder, !isLoadingOlder else { return }
        isLoadingOlder = true
        act {
            defer { self.isLoadingOlder = false }
            try await self.extend(feed) { try await feed.older(items: Self.page) }
        }
    }

    /// Adds newer items, if `hasNewer` is true. Call it when the last row appears.
    public func loadNewer() {
        guard let feed, hasNewer else { return }
        act {
            try await self.extend(feed) { try await feed.newer(items: Self.page) }
        }
    }

    /// Runs `load`. Its error does not count once the feed is replaced.
    private func extend(_ feed: TimelineFeed, by load: @MainActor () async throws -> Bool) async throws {
        do {
            _ = try await load()
        } catch {
            if self.feed === feed { throw error }
        }
    }

    /// Marks all items and all earlier messages as read, also those that the user has not seen.
    public func markRead() {
        guard let last = items.last(where: { $0.position != nil }) else { return }
        hasUnseen = false
        change { try await $0.markRead(item: last.id) }
    }

    /// Reacts to a message. An empty text removes this account's reactions.
    public func react(_ item: TimelineItem, with text: String) {
        change { try await $0.react(item: item.id, reaction: text) }
    }

    /// Deletes a message for all members.
    public func delete(_ item: TimelineItem) {
        change { try await $0.delete(item: item.id) }
    }

    /// Sends a refused message again.
    public func retry(_ item: TimelineItem) {
        change { try await $0.retry(item: item.id) }
    }

    /// Asks the backend to stop a message of `streamed`.
    public func stop(_ message: StreamedMessage) {
        change { try await $0.stopStreamed(id: message.id) }
    }

    /// Removes a message that is queued or refused.
    public func cancel(_ item: TimelineItem) {
        change { try await $0.cancel(item: item.id) }
    }

    /// Reports the author of an item to the operators of the server, who get a copy of the message.
    /// Call it before `block`, which hides the text. `then` runs when the server has the report.
    /// An encrypted message needs `acceptRisk`.
    public func report(
        _ item: TimelineItem, reason: ReportReason, comment: String? = nil, then: @escaping @MainActor @Sendable () -> Void = {}
    ) {
        sendReport(item, reason, comment, accept: nil, then: then)
    }

    private func sendReport(
        _ item: TimelineItem, _ reason: ReportReason, _ comment: String?, accept: Risk?, then: @escaping @MainActor @Sendable () -> Void
    ) {
        let positions = item.position.map { [$0] } ?? []
        act {
            try await self.asking(again: { self.sendReport(item, reason, comment, accept: $0, then: then) }) {
                try await self.client.report(
                    conversation: self.id, account: item.author, reason: reason, positions: positions, comment: comment,
                    accept: accept)
            }
            then()
        }
    }

    /// Blocks an account, such as the `author` of an item. The account is not told.
    public func block(_ account: String) {
        act { try await self.client.block(account: account) }
    }

    /// Ends a block. `Client.blocked` lists the accounts.
    public func unblock(_ account: String) {
        act { try await self.client.unblock(account: account) }
    }

    /// Deletes an item of `lost`, or all lost messages. Ask first: it may be the only copy.
    public func removeLost(_ item: TimelineItem?) {
        act {
            let chat = try await self.client.conversation(id: self.id)
            try await chat.removeLost(item: item?.id)
            try self.showLost(of: chat)
        }
    }

    private func showLost(of chat: Conversation) throws {
        lost = try chat.lostMessages(skip: 0, limit: 1_000).reversed()
    }

    /// Agrees to the `unaccepted` of `readers` that the user has seen. Waiting posts are sent.
    public func acceptReaders(_ accounts: [String]) {
        change {
            try await $0.acceptReaders(accounts: accounts)
            await self.showSummary(of: $0)
        }
    }

    private func change(_ work: @escaping @Sendable (Conversation) async throws -> Void) {
        act { try await work(self.client.conversation(id: self.id)) }
    }

    private func followItems(of chat: Conversation) async throws {
        // After a return to the screen, the list is as long as it was.
        let (start, count) = (start, max(Self.page, Int32(items.count)))
        firstUnread = nil
        let feed = try await start.isAtUnread ? chat.unreadTimeline(items: count) : chat.timeline(items: count)
        guard start == self.start else { return feed.close() }
        self.feed = feed
        defer {
            feed.close()
            if self.feed === feed { self.feed = nil }
        }
        var received: Int64 = 0
        var list: [TimelineItem] = []
        while let next = try await feed.next(received: received) {
            next.apply(to: &list)
            received = next.number
            items = list
            hasOlder = next.hasOlder
            hasNewer = !next.isNewest
            firstUnread = next.firstUnread
            // A message on the screen may be decrypted later.
            if hasUnseen { markSeen() }
            showSummary(of: chat)
        }
    }

    private func followStreamed(of chat: Conversation) async throws {
        defer { streamed = [] }
        for try await messages in try chat.streamedMessages() {
            streamed = messages.filter { $0.thread == nil }
        }
    }

    private func followPeople(of chat: Conversation) async throws {
        defer { typing = [] }
        for try await people in try chat.people() {
            var names: [String] = []
            for person in people where person.isTyping {
                guard let account = try? await client.accountInfo(account: person.account) else { continue }
                names.append(account.name)
            }
            typing = names
            showSummary(of: chat)
        }
    }

    /// The readers can change without a new item, such as by a verification.
    private func followSummary(of chat: Conversation) async throws {
        var shown: Int64? = -1
        for try await _ in try client.changes(of: id) {
            showSummary(of: chat)
            guard let summary = try? chat.summary(), summary.lost != shown else { continue }
            shown = summary.lost
            try showLost(of: chat)
        }
    }

    private func showSummary(of chat: Conversation) {
        if let summary = try? chat.summary() { (title, readers) = (summary.title, summary.readers) }
    }
}
