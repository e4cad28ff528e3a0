# Describes every route of the admin API. scripts/docs/reference/generate.py writes
# docs/reference/admin-api.md from this file, and fails unless a node has exactly these routes.
#
# A route has `about`, and may have `query`, `body`, an `example` of the body, `response` and the
# `fields` of the response. All texts are Markdown.
introduction: |
  This page lists every route of the admin API, with which scripts can do what `rove-server admin`, `cluster` and
  `reload` do. The backend of an app uses the [HTTP API](http-api.md) instead.

  A node serves this API on the Unix socket `admin.sock` in its data directory, without a token. With
  [`[admin]`](../operating/install.md#manage-a-node-from-another-machine), it also serves it over HTTPS, to
  requests with an admin key. A route outside the key's scopes returns 403. Let only your own network reach that address.

  ```sh
  curl --unix-socket data/admin.sock http://localhost/v1/status
  curl --cacert cert.pem -H "Authorization: Bearer $(cat admin-key)" https://chat.example:7685/v1/status
  ```

  - A request with a body needs the header `Content-Type: application/json`. Send `{}` to accept all defaults.
  - A successful request returns status 200 with JSON, or 204 if there is no result. A refusal has its reason in `error`.
  - Points in time are milliseconds of the Unix epoch if their name ends in `_ms`.
  - For pagination, pass `next` of the response as `after` until it is `null`, even after a short page.
  - The node's log and the [audit log](../operating/audit.md) record each request that changes something.

sections:
  Status and settings:
    GET /v1/status:
      about: Returns the state of the node and its cluster, like `rove-server cluster status`.
      query:
        fresh: With `true`, the node first asks all other nodes.
      response: The id of this `node`, with `nodes`, `links`, `partitions`, `drain`, `members`, `history`, `backup`,
        `backup_node`, `warnings`, and the cluster feature version in `apply_version`.
    GET /v1/alive:
      about: Returns 204 while the node is alive, and otherwise 503 with the reason.
    GET /metrics:
      about: Returns the [metrics](metrics.md) in the OpenMetrics format.
    GET /v1/settings:
      about: Returns the settings in force, like `rove-server admin settings`.
    PUT /v1/settings/{key}:
      about: Changes a setting, like `rove-server admin set`. The body is the new value. The
        [configuration reference](configuration.md) says which keys can be set, and which apply to the whole cluster.
        A `keep_days` that can erase more messages than the present one returns 409, unless the query is `erase=true`.
      example: '"closed"'
      response: &reloaded The keys in `changed` and `needs_restart`, any `warnings`, and the `pin` and
        `certificate_expires` (Unix seconds) of the certificate. A wrong value changes nothing, and returns 422.
    POST /v1/reload:
      about: Reads the configuration and the certificates again, like `rove-server reload`.
      response: *reloaded
    GET /v1/keys:
      about: Lists the admin keys, without their secrets.
      response: &keys A list of `keys`, each with `id`, `name`, `scopes`, `created_ms` and `expires_ms`.
    POST /v1/keys:
      about: Creates an admin key, like `rove-server admin key create`.
      body:
        name: Required. The person or program that gets the key.
        scopes: Required. A list with some of `metrics`, `moderate`, `settings` and `cluster`.
        expires_in_s: Seconds for which the key works. By default, it works until it is revoked.
      example: '{"name": "prometheus", "scopes": ["metrics"]}'
      response: The secret `key`, and its `id`.
    DELETE /v1/keys/{id}:
      about: Revokes an admin key.
    GET /v1/top:
      about: Names [who causes the load](../operating/monitoring.md#who-causes-the-load).
      response: Lists of `accounts`, `conversations`, `keys` and `networks`, each entry with `name`, `count` and
        `percent`. `unknown` has the nodes that have not answered.
    GET /v1/groups/{group}/explain/{seq}:
      about: Says [why a message was late](../operating/monitoring.md#why-was-a-message-late), in any conversation.
      response: Its `time_ms`, and the `stages`, the longest first, each with `stage`, `ms` and `detail`. `unknown` has
        the nodes without an answer or a memory of that time.
    POST /v1/acme/renew:
      about: Starts a renewal of the [certificate](../operating/certificates.md), and returns its state.
    GET /v1/acme/renew:
      about: Returns the state of the renewal, or 409 if the node has no `[acme]`.

  Accounts:
    GET /v1/accounts:
      about: Lists the accounts in the order of their handles.
      query:
        search: A part of the handle, the name or the external id.
        state: With `suspended`, only suspended accounts are listed.
        after: &after The value of `next` on the previous page.
        limit: &limit The size of the page, 100 by default and at most 1,000.
      response: A page of `accounts`, and `next`. Each account has these fields.
      fields:
        account: The id of the account.
        handle: The unique name for the login.
        name: The display name.
        suspended: Whether the account is suspended.
        created_ms: When it was created.
        erase_at_ms: When it will be erased, if it was deleted.
        online: Whether it is connected to any node.
        last_seen_ms: When it was last online; 0 if it is online now, or this node does not know. A restart forgets it.
        user: For the user of a backend, the handle of the `backend` and the external `id`.
    GET /v1/accounts/{handle}:
      about: Returns one account.
      response: The fields of the list, with `devices` and `admin`, and with `quota` and `posted_today` in bytes.
    POST /v1/accounts/{handle}/suspend:
      about: Suspends (bans) an account. Its sessions end, and new ones are refused until it is restored.
    POST /v1/accounts/{handle}/restore:
      about: Ends a suspension, or cancels a deletion.
    POST /v1/accounts/{handle}/delete:
      about: Suspends an account, and erases it with its messages after `accounts.erase_after_days`.
      body:
        now: With `true`, the account is erased at once. **This cannot be undone.**
      response: &erased The time of the erasure in `erase_at_ms`.
    POST /v1/accounts/{handle}/quota:
      about: Sets how much an account may post in a day. It takes effect within a minute.
      body:
        quota: Bytes a day, or `null` for the default.
      example: '{"quota": 10737418240}'
    POST /v1/accounts/{handle}/admin:
      about: Makes an account an admin of a [team](../operating/team.md), or ends that and revokes its signup links.
      body:
        admin: Required. `true` or `false`.
      example: '{"admin": true}'
    POST /v1/accounts/{handle}/reset-password:
      about: Creates a code with which the owner can set a new password within 24 hours.
      response: A list of `codes` with one entry.
    POST /v1/invitations:
      about: Creates invitations for the signup.
      body:
        count: Required. The number of invitations, at most 100.
        days: Required. How long they are valid, at most 366.
      example: '{"count": 5, "days": 14}'
      response: A list of `codes`.

  Groups:
    GET /v1/groups:
      about: Lists the [groups](../operating/groups.md).
      query:
        search: A part of the title or the external id.
        after: *after
        limit: *limit
      response: A page of `groups`, and `next`. A group has `id`, `title`, `member_count`, `messages`, `last_event_ms`,
        `encrypted`, `shares_history`, `backend`, its external id in `key`, `deleted` and `events_to_erase`.
    GET /v1/groups/{group}:
      about: Returns the group with this id.
      response: &group The group with its `members`, each with `account`, `handle` and `role`.
    POST /v1/groups/{group}/take-over:
      about: Makes an account an owner of the group.
      body:
        owner: Required. The handle of the account.
        demote: With `true`, the other owners and admins become ordinary members.
      example: '{"owner": "alice", "demote": false}'
      response: *group
    DELETE /v1/groups/{group}:
      about: Deletes a group with its messages. **Only a backup can undo this.** The erasure is complete when
        `events_to_erase` is 0.
      response: *group

  Exports and legal holds:
    GET /v1/accounts/{handle}/export:
      about: Returns a page of an account's [export](../operating/accounts.md#export-a-users-data-or-chat-history), as
        JSON Lines.
      query: &export
        after: The `after` in the last line of the previous page. The last page has no such line.
    GET /v1/groups/{group}/export:
      about: Returns a page of all events of a group or a direct conversation, in the same format.
      query: *export
    GET /v1/groups/{group}/files/{sha256}/{size}/{index}:
      about: Returns one encrypted segment of an exported file. The export commands decrypt them with `--files`.
    GET /v1/holds:
      about: Lists the [legal holds](../operating/retention.md#place-a-legal-hold).
      response: &holds The handles in `accounts`, and the ids in `conversations`.
    POST /v1/holds:
      about: Places a legal hold.
      body: &subject
        handle: The handle of an account.
        conversation: Or else the id of a conversation.
      example: '{"handle": "alice"}'
      response: *holds
    POST /v1/holds/release:
      about: Ends a legal hold, and **erases the copies** that no other one covers.
      body: *subject
      example: '{"handle": "alice"}'
      response: *holds
    GET /v1/holds/export:
      about: Returns a page of the copies that legal holds have kept, in the format of the exports.
      query: *export

  Reports, retention and audit log:
    GET /v1/reports:
      about: Lists the open reports of users, the oldest first.
      query:
        closed: With `true`, closed reports are listed too.
        after: The `next` of the previous page.
        limit: The most reports in the page, up to 1,000. The default is 100.
      response: A list of `reports`, and `next` if more follow. Each report has its number in `report`, `time_ms`,
        `account`, `reporter`, `conversation`, `reason`, `comment`, `closed` and `messages`. A message has
        `seq`, `from`, `time_ms`, `text`, `files` and these fields.
      fields:
        other_texts: Further texts that the recipients can read, such as the previews of web pages.
        edit: True if this is the new text of an earlier message.
        encrypted: True if the message is end-to-end encrypted. Without `unproven`, the report has no text of it.
        unproven: True if the text is the reporter's copy. The server knows only that the author sent a message then.
    POST /v1/reports/{report}/close:
      about: Closes the report with this number.
    POST /v1/reports/{report}/remove-message:
      about: Deletes a reported message for all members. The report keeps its copy.
      body:
        seq: The message, if the report has several.
      example: '{}'
    GET /v1/reports/{report}/files/{sha256}/{index}:
      about: Returns the bytes of one encrypted segment of a file in an open report. To get the decrypted file, use
        `rove-server admin report save`.
    POST /v1/purge/plan:
      about: Plans a [purge](../operating/retention.md) for a day later, like `rove-server admin purge`.
      body:
        before_ms: Required. Messages before this time are erased.
      example: '{"before_ms": 1735689600000}'
      response: &plans A list of `purges`, each with `before_ms` and `due_ms`.
    GET /v1/purge/plan:
      about: Lists the purges that wait.
      response: *plans
    DELETE /v1/purge/plan:
      about: Cancels all purges that wait.
      response: *plans
    POST /v1/purge:
      about: Runs one step of a purge at once. **Only a backup can undo this.** Send the request again with `from` set to `next` of the response, until that is `null`.
      body:
        before_ms: Required. Messages before this time are erased.
        older_than_days: Replaces `before_ms` by an age, which the node counts back from its own time.
        from: The value of `next` in the previous response.
      example: '{"before_ms": 1735689600000}'
      response: The numbers of this step in `messages`, `reactions`, `files`, `file_bytes` and `kept`, and `next`.
    GET /v1/purge:
      about: Counts what a purge would erase. It has the same body and response as `POST /v1/purge`.
    GET /v1/audit:
      about: Lists the records of the [audit log](../operating/audit.md), the newest first.
      query:
        kind: One of `operator`, `key` and `failed-log-in`.
        since_ms: Only records from this time on.
        actor: A handle, the id of an API key, an address, the name of an admin key, or `local`.
        search: A part of the route or of a detail, such as the id of a user.
        after: *after
        limit: *limit
      response: A page of `records`, and `next`. `removed` counts the old records that have made room, by kind, and
        `waiting` those that this node has not stored yet. `current` is false if the node has no leader, and may lack
        the newest records. A record has its `kind` and these fields.
      fields:
        time_ms: When the request ended.
        node: The node that served it.
        actor: The handle of the bot or the account, `local` for the socket, the name of an admin key, or `cluster` for
          what the nodes do by themselves.
        key: The id of the API key, as in `rove-server admin bot key list`.
        address: The caller's IP address.
        action: The method and the route, such as `POST /v1/accounts/{handle}/suspend`.
        details: The parameters of the route; `as`, `missing_scope` and the `id` of a new API key; numbers, switches and
          handles that an operator sent.
        status: The HTTP status, or `null` if the caller hung up. The request may still have had its effect.
        dropped: If not 0, this record stands for that many records that did not fit into the queue.

  Bots and backends:
    GET /v1/bots:
      about: Lists up to 1,000 [bots](../sdk/bots.md).
      response: A list of `bots`, each with the fields of an account and `has_webhook`.
    POST /v1/bots:
      about: Creates a bot.
      body:
        handle: Required. The handle of the bot.
        name: Its display name.
      example: '{"handle": "ci"}'
      response: &token The bot's `token`, which does not expire.
    DELETE /v1/bots/{handle}:
      about: Ends the token, the API keys and the webhooks of a bot, and erases it with its messages after
        `accounts.erase_after_days`. It is refused while the bot has a moderation webhook.
      response: *erased
    POST /v1/bots/{handle}/token:
      about: Replaces the token of a bot. The previous one stops working.
      response: *token
    PUT /v1/bots/{handle}/webhook:
      about: Sends the messages for a bot to a URL. It needs `[push.webhook]`.
      body:
        url: &url Required. The URL to call.
        new_secret: With `true`, the node creates a new secret. By default, an existing secret stays.
      response: The `secret` of the signatures.
    DELETE /v1/bots/{handle}/webhook:
      about: Removes the webhook of a bot.
    GET /v1/bots/{handle}/keys:
      about: Lists the API keys of a backend, without their secrets.
      response: *keys
    POST /v1/bots/{handle}/keys:
      about: Creates an API key for a [backend](../backend/README.md), and its bot if that does not exist.
      body:
        scopes: Required. A list with some of `users`, `tokens`, `read`, `conversations`, `post`, `act` and `events`.
        name: A note for the list of API keys.
        expires_in_s: Seconds for which the API key works. By default, it works until it is revoked.
      example: '{"scopes": ["users", "tokens"]}'
      response: The secret `key`, its `id`, and `new_bot`.
    DELETE /v1/bots/{handle}/keys/{id}:
      about: Revokes an API key.
    GET /v1/hooks:
      about: Lists the event webhooks and moderation webhooks of all backends, without their secrets.
      response: A list of `hooks`, each with `bot`, `kind`, `host`, `problem`, `on_failure` and `since_ms`.
    PUT /v1/bots/{handle}/hooks/{kind}:
      about: Sets the [event webhook](../backend/events.md) (kind `events`) or the
        [moderation webhook](../backend/moderation.md) (kind `check`) of a backend.
      body:
        url: *url
        on_failure: Only for `check`. If the webhook fails, `hold` makes the post wait, and `allow` delivers it. The
          default is the previous choice, or else `hold`.
        secret: Your own secret for the signatures. By default, an existing secret stays.
        types: Only for `events`. The types of events to send; an empty list means all. By default, a filter stays.
        new_secret: With `true`, the node creates a new secret. It cannot be combined with `secret`.
      response: The `secret` of the signatures.
    DELETE /v1/bots/{handle}/hooks/{kind}:
      about: Removes the event webhook or the moderation webhook of a backend.
    GET /v1/bots/{handle}/lag:
      about: Shows how far the event webhook of a backend is behind.
      response: The numbers of `waiting` and `expired` events, the time `oldest_ms`, and the last `errors`.

  Cluster:
    POST /v1/cluster/invitations:
      about: Creates tokens for `rove-server join`, like `rove-server cluster invite`.
      body:
        count: The number of tokens, 1 by default.
        replace: The id of the node that the new one replaces.
        valid_s: Seconds for which the tokens are valid, 3,600 by default.
      response: The `tokens`, their `ids`, and the `addresses` that a joining node tries.
    GET /v1/cluster/invitations:
      about: Lists the join tokens that still work.
      response: &open A list of `tokens`, each with `id`, `expires_ms`, `replaces` and `used_by`.
    DELETE /v1/cluster/invitations/{id}:
      about: Revokes a join token, or with the id `all`, every one.
      response: *open
    GET /v1/cluster/keys:
      about: Returns the pins, and the progress of a [rotation](../operating/keys.md).
      response: &rotation The `pin`, the `spare_pin`, the counts `pinned_devices`, `informed_devices` and
        `other_devices`, and any `rotation` with `kind`, `phase`, `new`, `awaits_operator` and `waiting_for`.
    POST /v1/cluster/rotation:
      about: Begins to replace the CA or the TLS key, like `rove-server cluster rotate`.
      body:
        kind: Required. `ca` or `tls`.
        key: The new key with its certificates, in PEM. By default, the node creates one.
      example: '{"kind": "ca"}'
      response: *rotation
    POST /v1/cluster/rotation/continue:
      about: Lets the nodes serve the announced TLS key. **Devices that do not know its pin are locked out.**
      response: *rotation
    POST /v1/cluster/rotation/cancel:
      about: Ends a rotation that is in its first phase.
      response: *rotation
    PUT /v1/cluster/spare-key:
      about: Announces the pin of a spare TLS key.
      body:
        pin: Required. The pin, as in an address.
      example: '{"pin": "7cJbxKB9L3bOEaolSFVa5nEQhHRmw08wa4TMj5vPoH4"}'
      response: *rotation
    POST /v1/cluster/theft:
      about: Revokes all join tokens, and notes that the CA and the TLS key are stolen. It is a step of
        `rove-server cluster remove --stolen`.
      response: *rotation
    GET /v1/members:
      about: Returns the members of the cluster, and the progress of a change.
      response: The membership's `version`, its `nodes`, those that are `lost` or `waiting`, and the Raft `groups`.
    POST /v1/members:
      about: Starts to [add, replace or remove a node](../operating/cluster.md).
      body:
        what: Required. One of `add`, `replace` and `remove`.
        node: Required. The id of the node.
        address: Its `host:port` for the other nodes. By default, the reported or configured address.
        force: With `true`, skips the checks that protect a cluster in a bad state.
      example: '{"what": "add", "node": 4}'
    POST /v1/transfer-leader:
      about: Makes another node the leader of a partition.
      body:
        partition: Required. The number of the partition.
        node: Required. The id of the new leader.
    POST /v1/drain:
      about: Starts to move all leaders and sessions to other nodes, like `rove-server cluster drain`.
      body:
        undo: With `true`, ends the drain.
        force: With `true`, drains the node although a majority needs it.
      response: &drain The `phase` (`serving`, `leaders`, `sessions` or `drained`), the remaining `leaders` and
        `sessions`, and a `warning` if the cluster would lose its majority without this node.
    GET /v1/drain:
      about: Returns the progress of the drain.
      response: *drain
    POST /v1/spread:
      about: Starts to [shard the history](../operating/scaling.md), like `rove-server cluster spread`.
      body:
        undo: With `true`, gives every node the whole history again.
        force: With `true`, skips the checks of the nodes and of their free space.
    GET /v1/spread:
      about: Returns the progress of sharding. It has ended when `to_thin` and `to_fill` are 0, and `silent` is empty.
      response: These three fields, with `spread`, `nodes`, `partitions`, `missing_bytes`, and the nodes that are `full`.
    POST /v1/accept-time:
      about: Tells a node that [distrusts its clock](../operating/safeguards.md) that the clock is right, like
        `rove-server cluster accept-time`.

  Backups, files and push notifications:
    POST /v1/backup/run:
      about: Starts a [backup](../operating/backup.md). It has ended when `finished` of `GET /v1/backup` has reached
        `requested` of this response.
      body:
        alone: With `true`, backs up what this node has, without the other nodes.
        repair: With `true`, reads the whole state and every shared object, and replaces damaged objects.
        forget_missing: With `true`, gives up the backups whose manifests are missing, and **deletes their objects**.
      example: '{}'
    GET /v1/backup:
      about: Returns the state of the backups that this node writes.
      response: The fields `url`, `every_s`, `newest_ms`, `running`, `requested` and `finished`, and the result of the
        last attempt in `last` or `error`.
    POST /v1/backup/off:
      about: Ends the warnings about backups that have stopped, like `rove-server backup off`.
    GET /v1/media:
      about: Returns the state of the [files](../operating/files.md) on this node.
      response: The numbers `files`, `bytes`, `missing`, `copied` and `damaged`, and whether the node is `checking`.
    POST /v1/media/check:
      about: Starts a check of the files. It has ended when `checking` of `GET /v1/media` is false.
    GET /v1/push:
      about: Returns this node's counters of [push notifications](../operating/push.md).
      response: A list of `services`, each with `service`, `queued`, `delivered`, `failed`, `retried`, `gone`,
        `read_first`, `arrived`, and the average delay in `arrival_ms`.
    POST /v1/push/test:
      about: Sends a test notification to a device.
      body:
        device: Required. The id of the device, as a number.
      response: The `service`, whether it was `delivered`, and the service's `answer`.

  Steps of `rove-server admin import`:
    GET /v1/import/person:
      about: Looks up the account of a person in an export. Use the [import command](../operating/import.md) instead of
        the routes in this section, because it reads the export and plans the requests. All of them are idempotent.
    POST /v1/import/person:
      about: Creates or links the account of a person in an export.
    GET /v1/import/conversation:
      about: Returns the title, the members and the last sequence number of an imported conversation.
    GET /v1/import/messages:
      about: Returns the authors, times and digests of a page of imported messages.
    GET /v1/import/keys:
      about: Identifies the imported conversations that an account is or was in.
    POST /v1/import/history:
      about: Adds a part of a conversation's history.
    POST /v1/import/shared-history:
      about: Adds a part of a conversation's history. A group that it creates shows its history to new members.
    POST /v1/recovery:
      about: Tells `rove-server admin group recover`, which also uses these routes, what has changed after a backup.
    GET /v1/import/wanted:
      about: Tells whether a message would still be added.
    GET /v1/import/files:
      about: Returns the size limit of a file.
    PUT /v1/import/files/{conversation}/{account}/{sha256}/{size}/{offset}:
      about: Stores a chunk of an imported file.
