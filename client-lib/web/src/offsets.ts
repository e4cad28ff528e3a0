// Checks the offsets of QMux streams (ROVE-9.3-4). The library checks all else, and ignores these.

const RESET_STREAM = 0x04;
/** The frames without data, and the number of their integers: see spec/transports.md, 9.3. */
const INTEGERS = new Map([
  [0x00, 0],
  [0x05, 2],
  [0x10, 1],
  [0x11, 2],
  [0x12, 1],
  [0x13, 1],
  [0x14, 1],
  [0x15, 2],
  [0x16, 1],
  [0x17, 1],
  // A ping and its answer. As doubles, the two types are equal.
  [Number(0x348c67529ef8c7bdn), 1],
]);
/** DATAGRAM and the transport parameters: a length, and its bytes. */
const SIZED = new Set([0x31, Number(0x3f5153300d0a0d0an)]);
/** The frame 0x1c with PROTOCOL_VIOLATION. */
const VIOLATION = Uint8Array.of(0x1c, 0x0a, 0, 0);

/** Follows the streams of one connection. */
class Offsets {
  /** The received bytes of each stream that has not ended. */
  readonly #received = new Map<number, number>();

  /** Returns false if a frame of the record does not continue its stream. */
  accept(record: Uint8Array): boolean {
    const view = new DataView(record.buffer, record.byteOffset, record.length);
    let at = 0;
    const integer = () => {
      const first = view.getUint8(at);
      const size = 1 << (first >> 6);
      let value = first & 0x3f;
      if (size === 8) value = Number(view.getBigUint64(at) & ((1n << 62n) - 1n));
      else for (let i = 1; i < size; i++) value = value * 256 + view.getUint8(at + i);
      at += size;
      return value;
    };
    try {
      while (at < record.length) {
        const type = integer();
        if (type >= 0x08 && type <= 0x0f) {
          const id = integer();
          const offset = type & 4 ? integer() : 0;
          const length = type & 2 ? integer() : record.length - at;
          if (offset !== (this.#received.get(id) ?? 0)) return false;
          if (type & 1) this.#received.delete(id);
          else this.#received.set(id, offset + length);
          at += length;
        } else if (type === RESET_STREAM) {
          this.#received.delete(integer());
          integer();
          integer();
        } else if (SIZED.has(type)) {
          const length = integer();
          at += length;
        } else {
          const count = INTEGERS.get(type);
          // The rest of the record belongs to this frame, or the connection ends with it.
          if (count === undefined) break;
          for (let i = 0; i < count; i++) integer();
        }
      }
    } catch {
      // The library rejects a frame that is cut off.
    }
    return true;
  }
}

/** Closes a socket at the first wrong offset. The library must have set `onmessage` before. */
export function checkOffsets(socket: WebSocket): void {
  const offsets = new Offsets();
  const deliver = socket.onmessage;
  socket.onmessage = (message) => {
    if (!(message.data instanceof ArrayBuffer) || offsets.accept(new Uint8Array(message.data))) {
      deliver?.call(socket, message);
      return;
    }
    socket.onmessage = null;
    socket.send(VIOLATION);
    socket.close();
  };
}
