import Observation

/// The messages of a conversation.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class TimelineModel: ScreenModel {
    /// The items, oldest first.
    public private(set) var items: [TimelineItem] = []
    public private(set) var title = ""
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
            try await followItems(of: chat)
            try await people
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
            showTitle(of: chat)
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
            showTitle(of: chat)
        }
    }

    private func showTitle(of chat: Conversation) {
        if let summary = try? chat.summary() { title = summary.title }
    }
}
