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
  #compared: { readonly records: object; readonly fileVersion: string } | undefined;
  #hasWarned = false;

  constructor(warn: (message: string) => void) {
    this.#warn = warn;
  }

  /** Reads the file only if it or the records have changed. */
  update(directory: string, records: AuthState['certificates']): void {
    const fileVersion = readFileVersion(revocationFile(directory));
    if (this.#compared?.records === records && this.#compared.fileVersion === fileVersion) return;
    this.#compared = { records, fileVersion };
    try {
      this.missing = readRevocations(directory).filter(
        ({ serial, expiresAtMs }) => !records.get(serial)?.isRevoked && expiresAtMs > Date.now(),
      );
      this.problem = undefined;
    } catch (error) {
      if (!(error instanceof StartupError)) throw error;
      [this.missing, this.problem] = [[], error.message];
      return;
    }
    this.#write(directory, records);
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

  #write(directory: string, records: AuthState['certificates']): void {
    try {
      addRevocations(
        directory,
        listValues(records).filter(({ isRevoked }) => isRevoked),
      );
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
