"""Writes the corpora of the fuzz targets from the byte vectors of the specification."""

import hashlib
import io
import json
import pathlib
import re
import zipfile

FUZZ = pathlib.Path(__file__).resolve().parent
VECTORS = FUZZ.parent / "spec" / "vectors"
# The fuzz targets number the streams in this order; see protocol/tests/common/carriers.rs.
STREAMS = ["control", "inbox", "conversation", "fetch", "datagram"]
# They number the bodies in the order of `for_each_message!`.
MESSAGES = (FUZZ.parent / "protocol" / "src" / "message" / "mod.rs").read_text()
METHODS = (FUZZ.parent / "protocol" / "src" / "registry" / "methods.rs").read_text()
BODIES = re.findall(r"= 0x\w+ \((\w+)\)", METHODS) + re.search(r"\bbodies \{\n.*([^}]*)\}", MESSAGES).group(1).split()
# The session targets number their state machines in this order.
MACHINES = {"up": ["control", "conversation", "inbox", "fetch"], "down": ["control", "conversation", "inbox", "fetch"]}
EXIF = b"MM\0*\0\0\0\x08\0\x01\x01\x12\0\x03\0\0\0\x01\0\x06\0\0\0\0\0\0"
JPEG = b"\xff\xd8\xff\xe2\0\x06MPF\0\xff\xe1\0\x22Exif\0\0" + EXIF + b"\xff\xc0\0\x08\x08\0\1\0\1\3\xff\xda\0\2\xff\xd9"
# The containers of tiny pictures. The specification has no vectors for them.
PICTURES = [
    JPEG * 2,
    b"\x89PNG\r\n\x1a\n\0\0\0\x0dIHDR\0\0\0\1\0\0\0\1\x08\0\0\0\0....\0\0\0\x1aeXIf" + EXIF + b"....\0\0\0\0IEND....",
    b"RIFF....WEBPVP8X\x0a\0\0\0" + bytes(10) + b"ANMF\x18\0\0\0" + bytes(16) + b"VP8L\0\0\0\0EXIF\x1a\0\0\0" + EXIF,
    b"GIF89a\1\0\1\0\0\0\0!\xff\x0bNETSCAPE2.0\0!\xfe\1a\0,\0\0\0\0\1\0\1\0\0\2\1a\0;",
]


def containers():
    """Returns a movie, a HEIF, a TIFF and a WebM with places for a location."""

    def box(path, content):
        for name in reversed(path.split()):
            content = (8 + len(content)).to_bytes(4, "big") + name.encode() + content
        return content

    track = box("hdlr", bytes(8) + b"meta") + box("minf stbl stsd", bytes(8) + box("mebx", b"location"))
    tags = box("keys", bytes(8) + box("mdta", b"gps")) + box("ilst covr data", bytes(8) + JPEG)
    items = box("iinf", bytes(6) + box("infe", b"\2\0\0\0\0\1\0\0Exif")) + box("idat", bytes(4) + EXIF)
    places = box("iloc", b"\1\0\0\0\x44\0\0\1\0\1\0\1\0\0\0\1\0\0\0\0\0\0\0\x1e")
    return [
        box("moov", box("trak mdia", track) + box("meta", tags) + box("udta loci", b"+48.85+002.29/")),
        box("ftyp", b"heic") + box("meta", bytes(4) + items + places),
        b"MM\0*\0\0\0\x08\0\1\x88\x25\0\4\0\0\0\1\0\0\0\x1a\0\0\0\0\0\1\0\2\0\5\0\0\0\1\0\0\0\x28" + bytes(8),
        b"\x1a\x45\xdf\xa3\x80\x18\x53\x80\x67\xff\x12\x54\xc3\x67\x8aLOCATION..",
    ]


def seed(target, data):
    folder = FUZZ / "corpus" / target
    folder.mkdir(parents=True, exist_ok=True)
    (folder / hashlib.sha256(data).hexdigest()[:16]).write_bytes(data)


def short_frames(data):
    """Yields (type, body) of each frame whose length and type have one byte."""
    while len(data) > 1 and data[0] < 0x80 and data[1] < 0x80:
        yield data[1], data[2:1 + data[0]]
        data = data[1 + data[0]:]


def main():
    for target, pattern in (("irc", "clients/*"), ("telegram", "*.json"), ("whatsapp", "*.txt")):
        for sample in (FUZZ.parent / "server" / "import" / "samples" / target).glob(pattern):
            seed(f"import_{target}", sample.read_bytes())
    samples = FUZZ.parent / "server" / "import" / "samples"
    seed("import_slack", (samples / "slack" / "general" / "2020-09-13.json").read_bytes())
    seed("import_mattermost", (samples / "mattermost.jsonl").read_bytes())
    packed = io.BytesIO()
    with zipfile.ZipFile(packed, "w", zipfile.ZIP_DEFLATED) as archive:
        archive.writestr(zipfile.ZipInfo("export/users.json"), "[]", zipfile.ZIP_DEFLATED)
    seed("import_zip", packed.getvalue())
    for picture in PICTURES:
        seed("pictures", picture)
    for container in containers():
        seed("location", container)
    texts = json.loads((VECTORS.parent / "text.json").read_text())
    for text, _ in texts["marks"] + texts["links"] + texts["mentions"] + texts["reactions"] + texts["folded"]:
        seed("text", f"otto\n{text}".encode())
    sessions = {}
    for path in sorted(VECTORS.glob("*.json")):
        for vector in json.loads(path.read_text()):
            data = bytes.fromhex(vector["hex"])
            if vector["stream"] == "body":
                seed("bodies", bytes([BODIES.index(vector["body"])]) + data)
                continue
            stream, direction = vector["stream"], vector["direction"]
            seed("frames", b"\x07" + data)
            carrier = 2 * STREAMS.index(stream) + (direction == "down")
            for frame_type, body in short_frames(data):
                seed("messages", bytes([carrier, frame_type]) + body)
            if stream != "datagram" and len(data) < 0x80 and "error" not in vector:
                sessions.setdefault((stream, direction), []).append(data)
    for (stream, direction), frames in sessions.items():
        target = "server_session" if direction == "up" else "client_session"
        machine = MACHINES[direction].index(stream)
        # Calls of the local side between the frames: accept or open, answer, request.
        for own in (b"", b"\x01", b"\x03", b"\x01\x03\x05"):
            steps = b"".join(b"\x00" + frame + own for frame in frames)
            seed(target, bytes([machine]) + steps)


main()
