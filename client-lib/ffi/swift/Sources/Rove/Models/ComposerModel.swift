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

    public private(set) var mode = Mode.new

    /// The text of the field. A change saves the draft, and tells the members that the user types.
    public var text: String {
        get { content.text }
        set {
            // A text field also sets the same text, for example when it gets the focus.
            guard newValue != content.text else { return }
            if let isTyping = core.setText(text: newValue) { inOrder { chat in try chat.setTyping(typing: isTyping) } }
            showAndSave()
        }
    }

    /// False while the text is empty or has only spaces, unless it is the caption of files.
    public var canSend: Bool { content.canSend }

    /// The own edits that the server has refused. Offer `recover` for each.
    public private(set) var refusedEdits: [RefusedEdit] = []

    private var content = ComposerContent(text: "", canSend: false, edited: nil, answered: nil, watches: [])
    private let core: ComposerCore
    private let client: Client
    private let id: String
    @ObservationIgnored private var chat: Conversation?
    @ObservationIgnored private var last: Task<Void, Never>?
    @ObservationIgnored private var watcher: Task<Void, any Error>?
    @ObservationIgnored private var follower: Task<Void, any Error>?

    public init(client: Client, conversationId: String) {
        self.client = client
        id = conversationId
        core = ComposerCore(conversation: conversationId)
    }

    deinit {
        follower?.cancel()
        watcher?.cancel()
    }

    /// Loads the draft, and returns when that is done. The model then follows the stored draft,
    /// also if another window changes it.
    public func run() async {
        await showStored()
        follower = follower ?? Task { [weak self, client, id] in
            for try await _ in try client.changes(of: id) { await self?.showStored() }
        }
    }

    /// Makes the next message a reply.
    public func reply(to item: TimelineItem) { change { try $0.reply(item: item) } }

    /// Puts an own message into the field. The draft comes back afterwards.
    public func edit(_ item: TimelineItem) { change { try $0.edit(item: item) } }

    /// Ends a reply or an edit.
    public func cancel() { change { $0.cancel() } }

    /// Moves the text of a refused edit into the draft.
    public func recover(_ edit: RefusedEdit) {
        inOrder { [self] chat in
            guard let summary = try chat.summary(), summary.refusedEdits.contains(edit) else { return }
            let save = try core.recovery(drafts: summary.drafts, text: edit.text)
            _ = try await client.updateDraft(conversation: id, draft: save.draft, base: save.base)
            try await chat.cancel(item: edit.id)
        }
    }

    /// Queues the message and empties the field. If that fails, the text comes back.
    public func send() {
        defer { showAndSave() }
        guard let sent = core.submit() else { return }
        inOrder(orElse: { self.change { $0.submitted(isStored: false) } }) { chat in
            try chat.setTyping(typing: false)
            let message = (sent.editText ?? sent.text).trimmingCharacters(in: .whitespacesAndNewlines)
            if let edit = sent.edit {
                try await chat.edit(item: edit.id, text: message)
            } else {
                try await chat.send(text: message, replyTo: sent.reply?.id)
            }
            self.clearError()
            self.change { $0.submitted(isStored: true) }
        }
    }

    private func showStored() async {
        await inOrder { chat in try self.takeStored(from: chat) }.value
    }

    private func takeStored(from chat: Conversation) throws {
        guard let summary = try? chat.summary() else { return }
        refusedEdits = summary.refusedEdits
        try core.followStored(drafts: summary.drafts)
        show()
    }

    private func show() {
        let before = content.watches
        content = core.content()
        mode = content.edited.map(Mode.edit) ?? content.answered.map(Mode.reply) ?? .new
        let watches = content.watches
        guard watches != before else { return }
        watcher?.cancel()
        guard !watches.isEmpty else { return }
        watcher = Task { [weak self, client] in
            for try await messages in try client.watchMessages(watches: watches) {
                self?.change { try $0.followMessages(watches: watches, messages: messages) }
            }
        }
    }

    private func change(_ work: (ComposerCore) throws -> Void) {
        do { try work(core) } catch let failure { act { throw failure } }
        showAndSave()
    }

    private func showAndSave() {
        show()
        inOrder(orElse: { self.core.endSave(isStored: false) }) { [self] chat in
            if let save = core.beginSave() {
                _ = try await client.updateDraft(conversation: id, draft: save.draft, base: save.base)
                core.endSave(isStored: true)
            }
            try takeStored(from: chat)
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
