//! The settings of files and of backups.

use super::columns::OmissionRisk::{Fall, Harmless, Rise};
use super::columns::SettingScope::{Copied, Local, Packed, Shared};
use super::columns::TakesEffect::{Reload, Restart};
use super::columns::ValueKind::{Directory, DirectoryOrUrl, MbPerSecond, Mib, Options, Plain, Seconds, SecretFile};
use super::columns::{InitTable, SettingTable, row, topic};

const BUCKET_URL: &str = "The bucket and a prefix in it: `s3://my-bucket/rove`, `gs://…` or `az://…`.";
const BUCKET_SECRETS: &str = "A TOML file with the options that are secret.
    The admin API shows the configuration, so it must have no secrets.";
const BUCKET_OPTIONS: &str = "Options of the crate `object_store`, such as `endpoint` and `region`.";

pub(super) const MEDIA: SettingTable = SettingTable {
    name: "media",
    purpose: "Pictures and files; see [files.md](../operating/files.md).",
    init: InitTable::Keys(
        "Pictures and files; see docs/operating/files.md.
         To change a key, also remove the # before [media].",
    ),
    is_presence_shared: false,
    topics: &[
        topic(
            "The directory of the files, which may be on another disk. If empty: media in data_dir. Uploads
             stop when less than 10 times disk_reserve is free there.",
            &[row("media.dir", Directory, Local, Restart, Harmless)],
        ),
        topic(
            "Limits in MiB: of one file, of the posted files of an account, and of its unposted uploads. Use
             the same values on every node.",
            &[
                row("media.max_file_mib", Mib, Shared, Restart, Rise),
                row("media.account_mib", Mib, Shared, Restart, Rise),
                row("media.unposted_mib", Mib, Copied, Restart, Rise),
            ],
        ),
        topic(
            "Limits of the transfers that run at the same time on this node: of an account, and in total.",
            &[
                row("media.uploads_per_account", Plain, Copied, Restart, Rise),
                row("media.downloads_per_account", Plain, Copied, Restart, Rise),
                row("media.transfers", Plain, Copied, Restart, Rise),
            ],
        ),
        topic(
            "Megabytes per second that the node writes or checks. More delays messages on the same disk.",
            &[row("media.write_mb_per_s", MbPerSecond, Copied, Restart, Harmless)],
        ),
        topic(
            "Seconds after which an upload that is not posted is deleted: a week.",
            &[row("media.keep_unposted_s", Seconds, Copied, Restart, Fall)],
        ),
        topic(
            "Seconds between two searches for missing files (a day), and two checks of a file's hash (30 days).",
            &[
                row("media.repair_every_s", Seconds, Copied, Restart, Harmless),
                row("media.hash_every_s", Seconds, Copied, Restart, Harmless),
            ],
        ),
        topic(
            "With a bucket, the node deletes its oldest files when it has more than keep_local_mib. It keeps
             files that are younger than keep_local_s seconds.",
            &[
                row("media.keep_local_mib", Mib, Copied, Restart, Fall),
                row("media.keep_local_s", Seconds, Copied, Restart, Fall),
            ],
        ),
    ],
};

const MEDIA_BUCKET_EXAMPLE: &str = r#"
An object store for all files: s3://, gs:// or az://. Use the same one on every node.
  [media.bucket]
  url = "s3://my-bucket/rove"
  secrets_file = "bucket.toml"
  options = { region = "eu-central-1" }
"#;

pub(super) const MEDIA_BUCKET: SettingTable = SettingTable {
    name: "media.bucket",
    purpose: "An object store for all files, such as S3. Use the same one on every node.",
    init: InitTable::Example(MEDIA_BUCKET_EXAMPLE),
    is_presence_shared: false,
    topics: &[
        topic(BUCKET_URL, &[row("media.bucket.url", Plain, Shared, Restart, Harmless)]),
        topic(
            BUCKET_SECRETS,
            &[row("media.bucket.secrets_file", SecretFile, Packed("bucket-secrets.toml"), Restart, Harmless)],
        ),
        topic(BUCKET_OPTIONS, &[row("media.bucket.options", Options, Copied, Restart, Harmless)]),
    ],
};

pub(super) const MEDIA_OLD_BUCKET: SettingTable = SettingTable {
    name: "media.old_bucket",
    purpose: "A bucket whose files move to `[media.bucket]`, or to the disks.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic(BUCKET_URL, &[row("media.old_bucket.url", Plain, Copied, Restart, Harmless)]),
        topic(
            BUCKET_SECRETS,
            &[row("media.old_bucket.secrets_file", SecretFile, Packed("old-bucket-secrets.toml"), Restart, Harmless)],
        ),
        topic(BUCKET_OPTIONS, &[row("media.old_bucket.options", Options, Copied, Restart, Harmless)]),
    ],
};

pub(super) const BACKUP: SettingTable = SettingTable {
    name: "backup",
    purpose: "Enables [backups](../operating/backup.md). `rove-server backup init` writes this table, on one
              node.",
    init: InitTable::Absent,
    is_presence_shared: false,
    topics: &[
        topic(
            "A directory, or a bucket and a prefix in it: `s3://my-bucket/rove`, `gs://…` or `az://…`.",
            &[row("backup.url", DirectoryOrUrl, Local, Reload, Harmless)],
        ),
        topic(
            "The file with the key that encrypts the backups.",
            &[row("backup.key_file", SecretFile, Local, Reload, Harmless)],
        ),
        topic(
            "The node that writes the backups. Other nodes ignore this table.",
            &[row("backup.node", Plain, Local, Reload, Harmless)],
        ),
        topic(
            "A random value that `backup init` also writes beside the backups. A node with another value does
             not write or delete there.",
            &[row("backup.owner", Plain, Local, Reload, Harmless)],
        ),
        topic(
            "Seconds from the beginning of one backup to the next.",
            &[row("backup.every_s", Seconds, Local, Reload, Harmless)],
        ),
        topic(
            "Seconds after which a backup is deleted. The newest backup is never deleted.",
            &[row("backup.keep_s", Seconds, Local, Reload, Harmless)],
        ),
        topic(
            "Also keeps the last backup of this many hours that have one, however old it is.",
            &[row("backup.keep_hourly", Plain, Local, Reload, Harmless)],
        ),
        topic(
            "Also keeps the last backup of this many days that have one, in UTC.",
            &[row("backup.keep_daily", Plain, Local, Reload, Harmless)],
        ),
        topic(
            "Also keeps the last backup of this many months that have one. Deleted texts stay as long.",
            &[row("backup.keep_monthly", Plain, Local, Reload, Harmless)],
        ),
        topic(
            "Limit of the data that a backup reads, in MB a second.",
            &[row("backup.mb_per_s", MbPerSecond, Local, Reload, Harmless)],
        ),
        topic(
            "For a bucket: a TOML file with the options that are secret.",
            &[row("backup.secrets_file", SecretFile, Local, Reload, Harmless)],
        ),
        topic(
            "For a bucket: options of the crate `object_store`, such as `endpoint` and `region`.",
            &[row("backup.options", Options, Local, Reload, Harmless)],
        ),
    ],
};
