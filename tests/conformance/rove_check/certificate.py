"""The self-signed certificate of the relay. By default, each run has a new key."""

import contextlib
import datetime
import functools
import ipaddress
import os
import ssl
import tempfile
from dataclasses import dataclass
from pathlib import Path

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec

from .address import base64url, pin_of
from .errors import SetupError


@dataclass(frozen=True)
class Certificate:
    certificate: x509.Certificate
    key: ec.EllipticCurvePrivateKey
    context: ssl.SSLContext
    pin: str
    sha256: str


def _pem(key: ec.EllipticCurvePrivateKey) -> bytes:
    return key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8, serialization.NoEncryption()
    )


def stored_key(path: Path) -> ec.EllipticCurvePrivateKey:
    """Returns the key in a file, and first creates the file if there is none."""
    try:
        with (
            contextlib.suppress(FileExistsError),
            open(path, "xb", opener=functools.partial(os.open, mode=0o600)) as file,
        ):
            file.write(_pem(ec.generate_private_key(ec.SECP256R1())))
        key = serialization.load_pem_private_key(path.read_bytes(), None)
    except OSError as error:
        raise SetupError(f"cannot use {path}: {error.strerror}") from None
    except (ValueError, TypeError):
        key = None
    if not isinstance(key, ec.EllipticCurvePrivateKey):
        raise SetupError(f"{path} is not a key that rove-check has written")
    return key


@functools.cache
def own_certificate(key: ec.EllipticCurvePrivateKey | None = None) -> Certificate:
    key, now = key or ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.timezone.utc)
    name = x509.Name([x509.NameAttribute(x509.NameOID.COMMON_NAME, "rove-check")])
    hosts = [x509.DNSName("localhost"), x509.IPAddress(ipaddress.ip_address("127.0.0.1"))]
    # Browsers accept the hash of a certificate that is valid for at most 14 days.
    begin, end = now - datetime.timedelta(days=1), now + datetime.timedelta(days=12)
    builder = x509.CertificateBuilder(name, name, key.public_key(), x509.random_serial_number(), begin, end)
    certificate = builder.add_extension(x509.SubjectAlternativeName(hosts), critical=False).sign(key, hashes.SHA256())
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.set_alpn_protocols(["http/1.1"])
    # `ssl` loads a key only from a file.
    with tempfile.TemporaryDirectory() as folder:
        path = Path(folder, "relay.pem")
        path.write_bytes(certificate.public_bytes(serialization.Encoding.PEM) + _pem(key))
        context.load_cert_chain(path)
    sha256 = base64url(certificate.fingerprint(hashes.SHA256()))
    return Certificate(certificate, key, context, pin_of(certificate), sha256)
