import { StartupError } from '../../common/errors/startup-error.ts';
import { readFileVersion } from '../../common/platform/read-file.ts';
import type { EventLog } from '../../logging/event-log.ts';
import { type AuthState, listValues } from '../../machines/auth/state.ts';
import type { CertificateInfo } from '../../security/certificates.ts';
import { appliesTo } from '../../security/removal-record.ts';
import {
  addRevocations,
  type Revocation,
  readRevocations,
} from '../../security/revocation-file.ts';
import { revocationFile } from '../../security/tls-files.ts';

/** One directory's file as it was last read or written. Validating a long one takes a while. */
type Copy = {
  readonly directory: string;
  version: string;
  listed: readonly Revocation[];
  readonly problem?: string;
};

/**
 * Copies the replicated revocations to `revoked.jsonl`, and finds those that only the file has. If
 * the TLS directory is read-only, it writes to a fallback directory. It always reads both.
 */
export class RevocationMirror {
  /** The unexpired revocations that the replicated state lacks, as after a restore. */
  missing: readonly Revocation[] = [];
  /** Why a file cannot be read. */
  problem: string | undefined;
  readonly #fallbackDirectory: string;
  readonly #eventLog: Pick<EventLog, 'log'>;
  #comparedRecords: object | undefined;
  #copies: readonly Copy[] = [];
  #loggedLevel: 'info' | 'warn' | undefined;

  constructor(fallbackDirectory: string, eventLog: Pick<EventLog, 'log'>) {
    this.#fallbackDirectory = fallbackDirectory;
    this.#eventLog = eventLog;
  }

  /** Reads a file only if it has changed, and writes only if a file or the records have. */
  update(tlsDirectory: string, records: AuthState['certificates']): void {
    const primary = readCopy(tlsDirectory, this.#copies[0]);
    const fallback = readCopy(this.#fallbackDirectory, this.#copies[1]);
    const areFilesUnchanged = primary === this.#copies[0] && fallback === this.#copies[1];
    if (areFilesUnchanged && this.#comparedRecords === records) return;
    this.#copies = [primary, fallback];
    this.#comparedRecords = records;
    this.problem = primary.problem ?? fallback.problem;
    const listed = new Map(
      [...primary.listed, ...fallback.listed].map(item => [item.serial, item]),
    );
    this.missing = [...listed.values()].filter(
      ({ serial, expiresAtMs }) => !records.get(serial)?.isRevoked && expiresAtMs > Date.now(),
    );
    const revoked = listValues(records).filter(({ isRevoked }) => isRevoked);
    if (extendCopy(primary, revoked) !== undefined)
      this.#logFallback(tlsDirectory, extendCopy(fallback, revoked));
  }

  /**
   * Returns the missing revocations that are safe to repeat. A member's certificate is spared until that
   * member presents another one, so that a wrong file cannot cost the quorum.
   */
  listRepeatable(
    members: readonly { readonly id: string }[],
    findPresented: (member: string) => CertificateInfo | undefined,
  ): Revocation[] {
    const mayUse = (id: string, revocation: Revocation): boolean => {
      const presented = findPresented(id);
      return presented === undefined ? id === revocation.name : appliesTo(revocation, presented);
    };
    return this.missing.filter(revocation => !members.some(({ id }) => mayUse(id, revocation)));
  }

  /**
   * Returns the members that present a certificate whose revocation is missing. Removed servers do not
   * count: in a shared directory, the file lists their certificates before a follower's state does.
   */
  listUsers(
    members: readonly { readonly id: string }[],
    findPresented: (member: string) => CertificateInfo | undefined,
  ): string[] {
    const isUser = (id: string): boolean => {
      const presented = findPresented(id);
      return presented !== undefined && this.missing.some(item => appliesTo(item, presented));
    };
    return members.map(({ id }) => id).filter(isUser);
  }

  #logFallback(tlsDirectory: string, problem: string | undefined): void {
    const level = problem === undefined ? 'info' : 'warn';
    if (level === this.#loggedLevel) return;
    this.#loggedLevel = level;
    const [primary, fallback] = [tlsDirectory, this.#fallbackDirectory].map(revocationFile);
    this.#eventLog.log(
      level,
      problem === undefined
        ? `saving revocations in ${fallback} instead of ${primary}; keep that file through a restore`
        : `cannot write ${primary} or ${fallback} (${problem}); before a restore, copy that file ` +
            'here from the machine on which you run "gossip-raft tls" commands',
    );
  }
}

function readCopy(directory: string, previous: Copy | undefined): Copy {
  const version = readFileVersion(revocationFile(directory));
  if (previous?.directory === directory && previous.version === version) return previous;
  try {
    return { directory, version, listed: readRevocations(directory) };
  } catch (error) {
    if (!(error instanceof StartupError)) throw error;
    return { directory, version, listed: [], problem: error.message };
  }
}

/** Adds the revocations that the file lacks. Returns the reason if it cannot. */
function extendCopy(copy: Copy, revoked: readonly Revocation[]): string | undefined {
  if (copy.problem !== undefined) return copy.problem;
  try {
    const listed = addRevocations(copy.directory, revoked, copy.listed);
    if (listed !== copy.listed) copy.version = readFileVersion(revocationFile(copy.directory));
    copy.listed = listed;
    return undefined;
  } catch (error) {
    return (error as Error).message;
  }
}
