import { createHash } from 'node:crypto';
import { z } from 'zod';
import { StartupError } from '../../common/errors/startup-error.ts';
import { leaseMaxMs } from '../../common/types.ts';

/** The format version of metadata.json. Version 1 files lack a checksum; startup upgrades them. */
export const formatVersion = 2;
/**
 * The format version of a file that lists a non-voter. Releases up to 0.3.0 would read such a
 * member as a learner, so they must refuse the file. Other files keep version 2, which lets a
 * server be rolled back during an upgrade.
 */
const nonVoterFormatVersion = 3;
/**
 * The format version once a snapshot may have the extension `.snapshot`. Releases up to 0.4.0 would
 * treat that snapshot as lost, so they must refuse the directory.
 */
export const longExtensionFormatVersion = 4;

const counterSchema = z.number().int().nonnegative().max(Number.MAX_SAFE_INTEGER);
const memberSchema = z.object({
  id: z.string(),
  // Missing in files from before release 0.2, where the configuration file supplies the address.
  address: z.string().default(''),
  directoryId: z.string().optional(),
  isVoter: z.boolean(),
  isLeaving: z.boolean().default(false),
  hasMoved: z.boolean().default(false),
  staysNonVoter: z.boolean().exactOptional(),
});
const positionSchema = z.object({ term: counterSchema, index: counterSchema });
/** The log watermark: the range known to be durable, used to detect lost entries. */
const logWatermarkSchema = z.object({
  /** First index of the oldest segment. */
  firstIndex: counterSchema,
  /** First index of the newest segment. If that segment is missing, data has been lost. */
  newestFirstIndex: counterSchema,
  /** The highest index known to be durable when this watermark was saved. */
  durableIndex: counterSchema,
});
export type LogWatermark = z.infer<typeof logWatermarkSchema>;

/** Names a committed state by its log index and by a mark that changes whenever it hides more. */
const trimStateSchema = z.object({ index: counterSchema, trimMark: z.string() });
export type TrimState = z.infer<typeof trimStateSchema>;

/** The journal archive manifest: the range it should contain, used to detect missing files. */
const archiveManifestSchema = z.object({
  /** Earlier journal entries were dropped. */
  firstSeq: counterSchema,
  lastSeq: counterSchema,
  /** All journal entries up to this log index have been archived. */
  throughIndex: counterSchema,
  /** The number of the last trim of streams whose entries have left the files. From level 16 on. */
  purgedTrim: counterSchema.optional(),
  /** A committed state hides the entries before this one. Releases up to 0.9.0 ignore and remove it. */
  committedBefore: counterSchema.optional(),
  /** This state hides the entries of every hole. Releases up to 0.10.0 ignore and remove it. */
  holesState: trimStateSchema.optional(),
});
export type ArchiveManifest = z.infer<typeof archiveManifestSchema>;

/**
 * Schema of `metadata.json`. The key names and their order are part of the stored format. A new
 * field needs a default for existing files, and is written through `Metadata.update`.
 */
const documentSchema = z.object({
  formatVersion: counterSchema,
  clusterName: z.string(),
  nodeId: z.string(),
  directoryId: z.string().min(1),
  /** Identifies the server's latest boot: a boot counter with random low bits. */
  incarnation: counterSchema,
  term: counterSchema,
  vote: z.string().optional(),
  config: z
    .object({
      /**
       * The cluster ID. Missing in files from before release 0.2, until the next leader assigns
       * one.
       */
      clusterId: z.string().min(1).optional(),
      id: z.object({ term: counterSchema, version: counterSchema }),
      members: z.array(memberSchema).readonly(),
    })
    .optional(),
  /**
   * The longest leader lease that this server may have granted and must honour after a restart.
   * Missing in format 1, where the server's configured lease is assumed.
   */
  leaseOwedMs: z.number().nonnegative().max(leaseMaxMs).optional(),
  /** The server was removed from the cluster, and a majority is known to have accepted that. */
  isDeparted: z.boolean().default(false),
  /** The server lost log entries and has not yet caught up to a position confirmed by a leader. */
  isRecovering: z.boolean().default(false),
  /** The server has learned that its data directory was rolled back to an older copy. */
  isOutdated: z.boolean().default(false),
  /** The latest known boot of each peer, used to detect a rollback of its data directory. */
  knownBoots: z
    .array(z.object({ id: z.string(), directoryId: z.string(), incarnation: counterSchema }))
    .readonly()
    .default([]),
  /** A position known to be committed. Entries up to it must never be truncated. */
  committed: positionSchema.optional(),
  /** The latest truncation: the index of the first removed entry and the term of the last. */
  removedFrom: positionSchema.optional(),
  logFloor: logWatermarkSchema.optional(),
  archiveFloor: archiveManifestSchema.optional(),
  /** The state differed from that of the `agreeing` majority at `index`, and is not repaired yet. */
  divergence: z
    .object({ index: counterSchema, agreeing: z.array(z.string()).readonly() })
    .optional(),
});
export type MetadataDocument = z.infer<typeof documentSchema>;

/** Creates the metadata of a new data directory. */
export const newDocument = (
  serverIdentity: Pick<MetadataDocument, 'clusterName' | 'nodeId' | 'directoryId'>,
): MetadataDocument =>
  documentSchema.parse({
    ...serverIdentity,
    formatVersion,
    incarnation: 0,
    term: 0,
    leaseOwedMs: 0,
  });

/**
 * Serializes the metadata with a checksum. Fields are written in schema order, so equal documents
 * produce identical text.
 */
export function encodeMetadata(document: MetadataDocument): string {
  const hasNonVoters = document.config?.members.some(({ staysNonVoter }) => staysNonVoter);
  const oldestVersion = hasNonVoters ? nonVoterFormatVersion : formatVersion;
  const { data: content, error } = documentSchema.safeParse({
    ...document,
    formatVersion:
      document.formatVersion === longExtensionFormatVersion
        ? document.formatVersion
        : oldestVersion,
  });
  // Never write a file that the next startup would reject.
  if (error !== undefined) {
    throw new Error(`refusing to write an invalid metadata.json: ${describeIssue(error)}`);
  }
  return `${JSON.stringify({ ...content, checksum: computeChecksum(content) }, undefined, 2)}\n`;
}

/** Parses and verifies the file. Throws a StartupError that explains the problem and the remedy. */
export function decodeMetadata(text: string, path: string): MetadataDocument {
  const { checksum, ...content } = parseJsonObject(text, path);
  const version = content['formatVersion'];
  if (typeof version === 'number' && version > longExtensionFormatVersion) {
    throw new StartupError(
      `${path} has format version ${version}, but this release reads up to ${longExtensionFormatVersion}; ` +
        'run the newer release that wrote it',
    );
  }
  const isVersion1 = version === 1 && checksum === undefined;
  if (!isVersion1 && checksum !== computeChecksum(content)) {
    throw corruptionError(path, 'checksum mismatch');
  }
  const result = documentSchema.safeParse(withClusterName(content));
  if (result.success) return result.data;
  throw corruptionError(path, describeIssue(result.error) ?? 'unreadable');
}

function parseJsonObject(text: string, path: string): Record<string, unknown> {
  try {
    return z.record(z.string(), z.unknown()).parse(JSON.parse(text));
  } catch {
    throw corruptionError(path, 'not a JSON object');
  }
}

/** Files from before release 0.2 store the cluster name under the key `clusterId`. */
const withClusterName = ({ clusterId, ...content }: Record<string, unknown>): object =>
  clusterId === undefined ? content : { ...content, clusterName: clusterId };

/** Hashes the parsed content, so whitespace in the file does not matter. */
const computeChecksum = (content: object): string =>
  createHash('sha256').update(JSON.stringify(content)).digest('hex').slice(0, 32);

function describeIssue(error: z.ZodError | undefined): string | undefined {
  const [issue] = error?.issues ?? [];
  return issue && `${issue.path.join('.') || 'the document'}: ${issue.message}`;
}

const corruptionError = (path: string, reason: string): StartupError =>
  new StartupError(
    `${path} is corrupt (${reason}), so this server's vote is unknown; restore the original ` +
      'file, or replace this server with one that has an empty data directory (member ' +
      'replace)',
  );
