import Foundation
import Observation

/// The field in which the user writes a message.
@available(iOS 17, macOS 14, *)
@MainActor @Observable
public final class ComposerModel: ScreenModel {
    /// The kind of post that `send` makes: a new message, a reply or an edit.
    public enum Mode: Equatable, Sendable {
        case new
        case reply(TimelineItem)
        case edit(TimelineItem)
    }

    public private(set) var mode = Mode.new {
        didSet { watchMessage() }
    }

    /// The text of the field. A change saves the draft, and tells the members that the user types.
    public var text: String {
        get { edited ?? draft }
        set {
            // A text field also sets the same text, for example when it gets the focus.
            guard newValue != text else { return }
            if edited != nil { return edited = newValue }
            draft = newValue
            saveDraft()
        }
    }

    /// False while the text is empty or has only spaces.
    public var canSend: Bool { !text.allSatisfy(\.isWhitespace) }

    private var draft = ""
    /// The text during an edit. The draft is kept meanwhile.
    private var edited: String?

    private let client: Client
    private let id: String
    @ObservationIgnored private var chat: Conversation?
    @ObservationIgnored private var last: Task<Void, Never>?
    @ObservationIgnored private var watcher: Task<Void, Never>?
    @ObservationIgnored private var isSaveQueued = false

    public init(client: Client, conversationId: String) {
        self.client = client
        id = conversationId
    }

    /// Loads the draft, and returns when that is done.
    public func run() async {
        await inOrder { chat in
            if self.draft.isEmpty && !self.isSaveQueued { self.draft = try chat.draft() }
        }.value
    }

    /// Makes the next message a reply.
    public func reply(to item: TimelineItem) {
        (mode, edited) = (.reply(item), nil)
    }

    /// Puts an own message into the field. The draft comes back afterwards.
    public func edit(_ item: TimelineItem) {
        (mode, edited) = (.edit(item), item.text)
    }

    /// Ends a reply or an edit.
    public func cancel() {
        (mode, edited) = (.new, nil)
    }

    /// Queues the message and empties the field. If that fails, the text comes back.
    public func send() {
        guard canSend else { return }
        let (mode, text) = (mode, text)
        if edited == nil { draft = "" }
        cancel()
        inOrder(orElse: { self.restore(text, mode: mode) }) { chat in
            let message = text.trimmingCharacters(in: .whitespacesAndNewlines)
            switch mode {
            case .new: try await chat.send(text: message)
            case let .reply(item): try await chat.send(text: message, replyTo: item.id)
            case let .edit(item): try await chat.edit(item: item.id, text: message)
            }
            self.clearError()
            self.saveDraft()
        }
    }

    private func restore(_ text: String, mode: Mode) {
        if case .edit = mode { return (self.mode, edited) = (mode, text) }
        // The user may have begun the next message.
        draft = draft.isEmpty ? text : "\(text)\n\(draft)"
        if self.mode == .new { self.mode = mode }
    }

    /// Looks at the message of a reply or an edit twice a second. A look reads only memory.
    private func watchMessage() {
        watcher?.cancel()
        let item: TimelineItem
        switch mode {
        case .new: return
        case let .reply(chosen), let .edit(chosen): item = chosen
        }
        guard let position = item.position else { return }
        watcher = Task { [weak self, client, id] in
            var seen: [Int64] = [0]
            while (try? await Task.sleep(for: .milliseconds(500))) != nil, self != nil {
                do {
                    let revisions = try client.revisions(conversation: id, positions: [position])
                    if revisions == seen { continue }
                    let newest = try await client.conversation(id: id).message(position: position)
                    seen = revisions
                    if !Task.isCancelled { self?.replace(item, with: newest?.kind == .message ? newest : nil) }
                } catch {
                    // The next look tries again.
                }
            }
        }
    }

    /// Follows an edit or the removal of the message in `mode`. What the user has typed stays.
    private func replace(_ old: TimelineItem, with new: TimelineItem?) {
        guard new?.text != old.text else { return }
        let typed = edited == old.text ? nil : edited
        if let new {
            if edited == nil { return reply(to: new) }
            return (mode, edited) = (.edit(new), typed ?? new.text)
        }
        cancel()
        guard let typed else { return }
        restore(typed, mode: .new)
        saveDraft()
    }

    /// Queues one save for any number of changes.
    private func saveDraft() {
        guard !isSaveQueued else { return }
        isSaveQueued = true
        inOrder(orElse: { self.isSaveQueued = false }) { chat in
            self.isSaveQueued = false
            try chat.setTyping(typing: !self.draft.isEmpty)
            try await chat.saveDraft(text: self.draft)
        }
    }

    /// Runs `work` after the earlier actions, so that messages and drafts keep their order.
    @discardableResult
    private func inOrder(
        orElse undo: @escaping @MainActor @Sendable () -> Void = {},
        _ work: @escaping @MainActor @Sendable (Conversation) async throws -> Void
    ) -> Task<Void, Never> {
        let task = Task { [last] in
            await last?.value
            await attempt {
                do {
                    if chat == nil { chat = try await client.conversation(id: id) }
                    if let chat { try await work(chat) }
                } catch {
                    undo()
                    throw error
                }
            }
        }
        last = task
        return task
    }
}
