import Observation

/// The messages of a conversation.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class TimelineModel: ScreenModel {
    /// The items, oldest first.
    public private(set) var items: [TimelineItem] = []
    /// The newest 1,000 encrypted messages that the server has lost, oldest first.
    public private(set) var lost: [TimelineItem] = []
    public private(set) var title = ""
    /// Who reads new messages, if the conversation is encrypted. Then mark each message without
    /// `isEncrypted`, and show `unaccepted` and `withoutDevice` beside the composer.
    public private(set) var readers: Readers?
    /// The names of the members who are typing.
    public private(set) var typing: [String] = []
    /// False once `loadOlder` has reached the start of the conversation.
    public private(set) var hasOlder = true
    public private(set) var isLoadingOlder = false
    /// True if `loadOlder` has pushed the newest items out of the list, which holds 1,000.
    public private(set) var hasNewer = false

    /// A few screens of messages.
    private static let page: Int32 = 50

    private let client: Client
    private let id: String
    @ObservationIgnored private var feed: TimelineFeed?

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
            async let kept: Void = followLost(of: chat)
            try await followItems(of: chat)
            try await kept
            try await people
            try await summary
        }
    }

    /// Adds older items. Call it when the first row appears.
    public func loadOlder() {
        guard let feed, hasOlder, !isLoadingOlder else { return }
        isLoadingOlder = true
        act {
            defer { self.isLoadingOlder = false }
            self.hasOlder = try await !feed.older(items: Self.page)
        }
    }

    /// Adds newer items, if `hasNewer` is true. Call it when the last row appears.
    public func loadNewer() {
        guard let feed, hasNewer else { return }
        act {
            try await feed.newer(items: Self.page)
            self.hasOlder = true
        }
    }

    /// Marks all items of the list as read. Call it while the user sees the last row.
    public func markRead() {
        guard let last = items.last(where: { $0.position != nil }) else { return }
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

    /// Removes a message that is queued or refused.
    public func cancel(_ item: TimelineItem) {
        change { try await $0.cancel(item: item.id) }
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

    private func followLost(of chat: Conversation) async throws {
        var shown: Int64 = -1
        let list = try client.conversations(filter: .anyStanding)
        defer { list.close() }
        for try await _ in list {
            guard let summary = try? chat.summary(), summary.lost ?? 0 != shown else { continue }
            shown = summary.lost ?? 0
            try showLost(of: chat)
            // The list reports only the changes of the conversations that it has loaded.
            if shown > 0 { try await list.older(items: .max) }
        }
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
        let feed = try await chat.timeline(items: max(Self.page, Int32(items.count)))
        self.feed = feed
        hasOlder = true
        defer {
            feed.close()
            if self.feed === feed { self.feed = nil }
        }
        var received: Int64 = 0
        var list: [TimelineItem] = []
        while let next = try await feed.next(received: received) {
            next.apply(to: &list)
            // `Client.useCode` replaces notices with the history, and the list begins anew.
            let first = items.first?.id
            if items.contains(where: { $0.notice != nil }), !list.contains(where: { $0.id == first }) { hasOlder = true }
            (items, hasNewer, received) = (list, !next.isNewest, next.number)
            showSummary(of: chat)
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
        for try await _ in try client.conversations(filter: .anyStanding) { showSummary(of: chat) }
    }

    private func showSummary(of chat: Conversation) {
        if let summary = try? chat.summary() { (title, readers) = (summary.title, summary.readers) }
    }
}
