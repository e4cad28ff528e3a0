#!/usr/bin/env bash
# Builds the deb, the archive, the container image and their checksums. It needs Debian or a system
# that derives from it, and neither root nor a container engine. The packages run on systems whose
# glibc is not older than that of this machine.
#
#   --programs DIR   pack rove-server and rove from this directory, in place of scripts/tuned.sh
#   --profile FILE   optimise the server with the .profdata of a release, in place of a new training
#   --revision N     the revision of the deb (default: 1)
#   --out DIR        where the packages go (default: package in cargo's target directory)
#   --tag TAG        fail unless TAG is v and the version of the programs
#   --fast           compress quickly, for trials
set -euo pipefail
umask 022

fail() { printf 'package: %s\n' "$*" >&2 && exit 1; }

programs="" profile="" revision=1 out="" tag="" level=9
while [ $# -gt 0 ]; do
    case $1 in
    --programs) programs=$(realpath -e "${2:?--programs needs a directory}") && shift ;;
    --profile) profile=$(realpath -e "${2:?--profile needs a file}") && shift ;;
    --revision) revision=${2:?--revision needs a number} && shift ;;
    --out) out=$(realpath -m "${2:?--out needs a directory}") && shift ;;
    --tag) tag=${2:?--tag needs a tag} && shift ;;
    --fast) level=1 ;;
    *) fail "unknown argument $1; use --programs DIR, --profile FILE, --revision N, --out DIR, --tag TAG or --fast" ;;
    esac
    shift
done
[[ $revision =~ ^[0-9][A-Za-z0-9.+~]*$ ]] || fail "--revision $revision: use a number, such as 2"
[ -z "$programs" ] || [ -z "$profile" ] || fail "--programs builds nothing, so it cannot use --profile"

cd "$(dirname "$0")/.."
. scripts/lib.sh
. tests/kit/server.sh

need dpkg-deb:dpkg dpkg-shlibdeps:dpkg-dev objcopy:binutils xz:xz-utils curl:curl update-ca-certificates:ca-certificates
if [ -z "$programs" ]; then
    # Before the long build, which would only warn.
    if reason=$(web_tools_missing); then fail "the web chat cannot be built: $reason"; fi
    scripts/web.sh
    scripts/tuned.sh ${profile:+"$profile"}
    programs=$(target_dir)/tuned
fi
for program in rove-server rove; do
    [ -x "$programs/$program" ] || fail "$programs has no program $program"
done

out=${out:-$(target_dir)/package}
version=$("$programs/rove-server" --version | cut -d ' ' -f 2)
[ "${tag:-v$version}" = "v$version" ] || fail "the tag is $tag, but the programs have the version $version"
architecture=$(dpkg --print-architecture)
name=rove-$version-linux-$architecture
# The same programs give the same packages.
export SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --format=%ct 2>/dev/null || date +%s)}
maintainer="${DEBFULLNAME:-The Rove contributors} <${DEBEMAIL:-rove@example.invalid}>"

mkdir -p "$out"
work=$(mktemp -d "$out/.work.XXXXXX")
server=""
trap '[ -z "$server" ] || kill "$server" 2>/dev/null; rm -rf "$work"' EXIT
# The archive has this tree, and the deb has it in /usr.
tree=$work/$name docs=$work/$name/share/doc/rove made=$work/made
mkdir -p "$tree/bin" "$docs" "$made"

pack() { tar --sort=name --mtime="@$SOURCE_DATE_EPOCH" --numeric-owner --owner=0 --group=0 "$@"; }

# `fill FILE KEY=VALUE…` prints a template with the values in place of @KEY@.
fill() {
    local text pair
    text=$(<"$1")
    shift
    for pair in "$@"; do text=${text//"@${pair%%=*}@"/"${pair#*=}"}; done
    printf '%s\n' "$text"
}

strip_programs() {
    local program debug=$work/$name-debug
    mkdir "$debug"
    for program in rove-server rove; do
        objcopy --only-keep-debug "$programs/$program" "$debug/$program.debug"
        objcopy --strip-all --remove-section=.comment --add-gnu-debuglink="$debug/$program.debug" \
            "$programs/$program" "$tree/bin/$program"
        chmod 755 "$tree/bin/$program"
    done
    chmod 644 "$debug"/*
    # Few people download this, so a low level is enough.
    pack -C "$work" -c "$name-debug" | gzip -n -$((level < 4 ? level : 4)) >"$made/$name-debug.tar.gz"
}

# Asks the stripped server itself, because it may have been built before the page.
check_web_chat() {
    local https script
    spawn_server "$work/ready" "$work/log" env -i "$tree/bin/rove-server" dev --data-dir "$work/trial" --listen 127.0.0.1:0
    server=$spawned
    await_server "$work/ready" || fail "the server does not start: $(cat "$work/log")"
    get() { curl --disable --silent --fail --insecure --noproxy '*' "https://$https/$1"; }
    if ! script=$(get "" | grep -om 1 'assets/[^"]*\.js') || ! get "${script%%$'\n'*}" >/dev/null; then
        fail "$programs/rove-server has no web chat. Run \`make web\`, and build the server again"
    fi
    kill "$server" && wait "$server"
    server=""
}

add_documents() {
    local program share=$tree/share
    mkdir -p "$share"/{man/man1,bash-completion/completions,zsh/vendor-completions,fish/vendor_completions.d}
    for program in rove-server rove; do
        "$tree/bin/$program" completions bash >"$share/bash-completion/completions/$program"
        "$tree/bin/$program" completions zsh >"$share/zsh/vendor-completions/_$program"
        "$tree/bin/$program" completions fish >"$share/fish/vendor_completions.d/$program.fish"
        "$tree/bin/$program" man "$share/man/man1" 2>/dev/null
    done
    # The examples are in columns, so `man` must keep their lines.
    sed -i 's/^\.SH EXTRA$/.SH NOTES\n.nf/' "$share"/man/man1/*
    gzip -9n "$share"/man/man1/*
    # All pages and pictures, because they link to each other, and messages name them.
    (cd docs && find . -regex '.*\.\(md\|png\|svg\)' -exec cp --parents --target-directory "$docs" {} +)
    cp docs/alerts.yml docs/dashboard.json "$docs"
    gzip -9n <CHANGELOG.md >"$docs/changelog.gz"
    packaging/licences.sh --package rove-server --package rove-terminal | gzip -9n >"$docs/third-party.gz"
    printf '%s\n\n' "Rove is licensed under the MIT licence below, or under the Apache licence 2.0
(/usr/share/common-licenses/Apache-2.0), at your option. third-party.gz has the
licences of the Rust crates in the programs. Their unchanged sources are in
Cargo's default registry, under the names and versions in that file." | cat - LICENSE-MIT >"$docs/copyright"
    chmod -R u=rwX,go=rX "$share"
}

build_archive() {
    install -m 644 LICENSE-APACHE LICENSE-MIT "$tree"
    sed 's|/usr/bin/|/usr/local/bin/|' packaging/rove.service >"$tree/rove.service"
    pack -C "$work" -c "$name" | gzip -n -"$level" >"$made/$name.tar.gz"
}

build_deb() {
    # dpkg-shlibdeps expects this layout. A tilde sorts a pre-release before its release.
    local root=$work/debian/rove release=${version/-/\~}-$revision libraries
    mkdir -p "$root/DEBIAN" "$root/usr"
    cp -R "$tree/bin" "$tree/share" "$root/usr"
    install -D -m 644 packaging/rove.service "$root/lib/systemd/system/rove.service"
    install -D -m 644 packaging/deb/lintian-overrides "$root/usr/share/lintian/overrides/rove"
    install -m 755 packaging/deb/{postinst,prerm,postrm} "$root/DEBIAN"
    printf 'rove (%s) unstable; urgency=medium\n\n  * See changelog.gz.\n\n -- %s  %s\n' "$release" "$maintainer" \
        "$(date -uR -d "@$SOURCE_DATE_EPOCH")" | gzip -9n >"$root/usr/share/doc/rove/changelog.Debian.gz"
    printf 'Source: rove\n\nPackage: rove\nArchitecture: any\n' >"$work/debian/control"
    libraries=$(cd "$work" && dpkg-shlibdeps -O debian/rove/usr/bin/*)
    fill packaging/deb/control VERSION="$release" ARCHITECTURE="$architecture" MAINTAINER="$maintainer" \
        SIZE="$(du -sk --apparent-size "$root" | cut -f 1)" LIBRARIES="${libraries#*=}" >"$root/DEBIAN/control"
    (cd "$root" && find lib usr -type f -print0 | LC_ALL=C sort -z | xargs -0 md5sum >DEBIAN/md5sums)
    dpkg-deb --root-owner-group -Z"$([ "$level" = 1 ] && echo gzip || echo xz)" -z"$level" \
        --build "$root" "$made/rove_${release}_$architecture.deb" >/dev/null
}

# The image has the programs, their libraries from this machine and the public authorities: no
# base image and no shell. The file has the format of `docker save`.
build_image() {
    local root=$work/root image=$work/image library package layer config own=(etc/rove var/lib/rove backups)
    mkdir -p "$image" "$root"/{usr/share/doc/rove,etc/ssl/certs,var/lib/dpkg/status.d}
    mkdir -m 1777 "$root/tmp"
    cp -R "$tree/bin" "$root/usr"
    cp "$docs"/{copyright,third-party.gz} "$root/usr/share/doc/rove"
    for library in $(ldd "$tree"/bin/* | grep '^\s' | grep -o '/[^ ]*' | sort -u); do
        install -D "$library" "$root$library"
    done
    # Not the bundle of this machine, which may have private authorities.
    cat /usr/share/ca-certificates/mozilla/*.crt >"$root/etc/ssl/certs/ca-certificates.crt"
    # Scanners for vulnerabilities read the versions there.
    for package in "libc6:$architecture" "libgcc-s1:$architecture" "libstdc++6:$architecture" ca-certificates; do
        dpkg-query --status "$package" >"$root/var/lib/dpkg/status.d/${package%:*}"
        package=usr/share/doc/${package%:*}/copyright
        [ ! -e "/$package" ] || install -D -m 644 "/$package" "$root/$package"
    done
    cp -L /etc/os-release "$root/etc"
    printf 'root:x:0:0::/:/nonexistent\nrove:x:7683:7683::/var/lib/rove:/nonexistent\n' >"$root/etc/passwd"
    printf 'root:x:0:\nrove:x:7683:\n' >"$root/etc/group"
    printf 'hosts: files dns\n' >"$root/etc/nsswitch.conf"
    pack -C "$root" -cf "$image/layer.tar" .
    # A new volume inherits the owner of its directory in the image.
    (cd "$root" && mkdir -m 700 "${own[@]}")
    pack -C "$root" --owner=7683 --group=7683 -rf "$image/layer.tar" "${own[@]/#/./}"

    layer=$(sha256sum <"$image/layer.tar" | cut -d ' ' -f 1)
    fill packaging/image/config.json VERSION="$version" ARCHITECTURE="$architecture" LAYER="$layer" \
        CREATED="$(date -u -d "@$SOURCE_DATE_EPOCH" +%FT%TZ)" >"$work/config"
    config=$(sha256sum <"$work/config" | cut -d ' ' -f 1).json
    mv "$work/config" "$image/$config"
    printf '[{"Config":"%s","RepoTags":["rove:%s"],"Layers":["layer.tar.gz"]}]\n' "$config" "$version" \
        >"$image/manifest.json"
    # Only the layer is compressed: buildah of Debian 12 cannot read a compressed archive.
    gzip -n -"$level" "$image/layer.tar"
    pack -C "$image" -cf "$made/$name-image.tar" manifest.json "$config" layer.tar.gz
}

# Not `step`, which would switch off `set -e` in the functions.
for part in strip_programs check_web_chat add_documents build_archive build_deb build_image; do
    printf '%s==>%s %s\n' "$bold" "$plain" "${part//_/ }" >&2
    "$part"
done

# Without its profile, nobody can repeat the build of the server.
[ ! -e "$programs/rove-server.profdata" ] || install -m 644 "$programs/rove-server.profdata" "$made/$name.profdata"
(cd "$made" && sha256sum -- rove* >SHA256SUMS)
rm -f "$out"/rove_*.deb "$out"/rove-*-linux-*.{tar,tar.gz,profdata}
mv "$made"/* "$out"
for file in "$out"/rove[-_]*; do
    printf '%8s  %s\n' "$(stat -c %s "$file" | numfmt --to=si --format=%.1f --suffix=B)" "$file"
done
