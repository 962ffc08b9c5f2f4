import { StartupError } from '../../common/errors/startup-error.ts';
import { type AuthState, listValues } from '../../machines/auth/state.ts';
import { readFileVersion } from '../../security/credential-store.ts';
import {
  addRevocations,
  type Revocation,
  readRevocations,
} from '../../security/revocation-file.ts';
import { revocationFile } from '../../security/tls-files.ts';

/** Copies the replicated revocations to `revoked.jsonl`, and finds those that only the file has. */
export class RevocationMirror {
  /** The unexpired revocations that the replicated state lacks, as after a restore. */
  missing: readonly Revocation[] = [];
  /** Why the file cannot be read. */
  problem: string | undefined;
  readonly #warn: (message: string) => void;
  #comparedRecords: object | undefined;
  /** The file as it was last read or written. Validating a long one takes a while. */
  #file: { readonly version: string; readonly listed: readonly Revocation[] } | undefined;
  #hasWarned = false;

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** Reads the file only if it has changed, and writes it only if it or the records have. */
  update(directory: string, records: AuthState['certificates']): void {
    const version = readFileVersion(revocationFile(directory));
    if (this.#file?.version !== version) this.#file = { version, listed: this.#read(directory) };
    else if (this.#comparedRecords === records) return;
    this.#comparedRecords = records;
    const { listed } = this.#file;
    this.missing = listed.filter(
      ({ serial, expiresAtMs }) => !records.get(serial)?.isRevoked && expiresAtMs > Date.now(),
    );
    if (this.problem === undefined) this.#write(directory, records, listed);
  }

  /**
   * Returns a missing revocation that is safe to repeat. A member's certificate is spared until that
   * member presents another one, so that a wrong file cannot cost the quorum.
   */
  findRepeatable(
    members: readonly { readonly id: string }[],
    findPresentedSerial: (member: string) => string | undefined,
  ): Revocation | undefined {
    return this.missing.find(
      ({ name, serial }) =>
        !members.some(({ id }) => (findPresentedSerial(id) ?? (id === name && serial)) === serial),
    );
  }

  #read(directory: string): readonly Revocation[] {
    this.problem = undefined;
    try {
      return readRevocations(directory);
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      this.problem = error.message;
      return [];
    }
  }

  #write(
    directory: string,
    records: AuthState['certificates'],
    before: readonly Revocation[],
  ): void {
    try {
      const revoked = listValues(records).filter(({ isRevoked }) => isRevoked);
      const listed = addRevocations(directory, revoked, before);
      if (listed !== before)
        this.#file = { version: readFileVersion(revocationFile(directory)), listed };
    } catch (error) {
      // The directory may be read-only on purpose.
      if (this.#hasWarned) return;
      this.#hasWarned = true;
      this.#warn(
        `cannot write ${revocationFile(directory)} (${(error as Error).message}); before a restore, ` +
          'copy that file here from the machine on which you run "gossip-raft tls" commands',
      );
    }
  }
}
