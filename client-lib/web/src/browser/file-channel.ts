// The messages between a page that offers files and the service worker that serves them.

/** The folder of the URLs, in the scope of the service worker. Then follow a page and a number. */
export const FOLDER = "rove-files";
/** The service worker answers this name in the folder with 204. */
export const PROBE = "probe";

/** Without a range, it asks for the `Description`. With one, for its first bytes. */
export interface Question {
  readonly id: string;
  readonly file: string;
  readonly range?: readonly [start: number, end: number];
}

export interface Description {
  readonly size: number;
  /** By the first bytes. */
  readonly type: string;
  readonly name: string;
}

/** It has no value if the file cannot be read. */
export interface Reply {
  readonly id: string;
  readonly value?: Description | Uint8Array;
}

/** Returns the name of a page's channel for questions, and of the lock that it holds meanwhile. */
export const nameOf = (page: string) => `rove/files/${page}`;
