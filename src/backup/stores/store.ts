import { StartupError } from '../../common/errors/startup-error.ts';

export type ListedObject = {
  readonly key: string;
  readonly sizeBytes: number;
  /** The storage class, if it is one that cannot be read at once. */
  readonly archiveClass?: string;
};

/** A folder or an S3 prefix. Keys are relative to it. Every method can throw a StoreError. */
export type ObjectStore = {
  /** The target as users write it, with a final slash. */
  readonly name: string;
  /** Lists the objects whose keys start with a prefix, which is empty or has a folder, in any order. */
  list(prefix: string): Promise<ListedObject[]>;
  /** Returns undefined if the object does not exist. */
  get(key: string): Promise<Buffer | undefined>;
  /** Stores an object atomically and durably. */
  put(key: string, bytes: Buffer): Promise<void>;
  /** Succeeds if the object does not exist. */
  remove(key: string): Promise<void>;
};

export class StoreError extends StartupError {
  /** Whether a retry can succeed without a change of settings. */
  readonly isTransient: boolean;

  constructor(message: string, isTransient: boolean, cause?: unknown) {
    super(message, { cause });
    this.isTransient = isTransient;
  }
}

/** The object is in an archive class or tier, and must be retrieved before it can be read. */
export class NotRetrievedError extends StoreError {
  constructor(message: string) {
    super(message, false);
  }
}

/** The store does not accept the credentials at all, for example because they have expired. */
export class CredentialsError extends StoreError {
  constructor(message: string) {
    super(message, false);
  }
}
