import type { OutgoingFile } from "rove-client/portable";

/** A file on the device, as the pickers of pictures and documents return it. */
export interface DeviceFile extends Omit<OutgoingFile, "data" | "name"> {
  /**
   * A `file://` URI or an absolute path, which the library reads by itself. Any other URI, such as
   * `content://`, is read into memory.
   */
  readonly uri: string;
  /** By default, the end of the path. */
  readonly name?: string | null;
  /** In bytes. With it, a file that is too large for memory fails before it is read. */
  readonly size?: number | null;
}
