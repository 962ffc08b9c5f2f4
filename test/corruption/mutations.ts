import { cpSync, existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import type { Random } from '../../src/simulation/core/random.ts';
import { nodeFileSystem } from '../../src/storage/fs/file-system.ts';
import { DurableJsonAdapter, Metadata } from '../../src/storage/metadata/metadata.ts';
import { newDocument } from '../../src/storage/metadata/metadata-document.ts';

/** The data directories available to a mutation. */
export type Scene = {
  /** Directory of the stopped server whose files are corrupted. */
  readonly victim: string;
  /** Directory of another, running server. */
  readonly other: string;
  /** Copies of the victim's directory from its two previous shutdowns, newest first. */
  readonly older: readonly string[];
  readonly random: Random;
};

/** How the server must react to a mutation. */
export type Expectation =
  /** The server keeps running and repairs its data without an operator. */
  | 'heals'
  /** The server refuses to start, or stops, with an error message. */
  | 'refuses'
  | 'either';

export type Mutation = {
  readonly what: string;
  readonly expected: Expectation;
  /** Corrupts files. Returns undefined if the file does not exist or would be unchanged. */
  apply(scene: Scene): Damage | undefined;
};

type Damage = {
  readonly file: string;
  /** Whether a server that recovers must name the file in its log. */
  readonly isTold: boolean;
};

/** The intact file that a corruption is applied to. */
type Subject = {
  readonly name: string;
  readonly content: Buffer;
  /** Length of the content without the preallocated zeros at its end. */
  readonly usedBytes: number;
  readonly random: Random;
};

/**
 * A description, and a function that returns the corrupted content or undefined to delete the file.
 */
type Way = readonly [string, (subject: Subject) => Buffer | undefined];

/** These corruptions lose no log entry, because bytes after a file's last entry are ignored. */
const harmless = ['has its content duplicated', 'has lost its last byte'];

const cut = (part: number): Way => [
  `is truncated to ${100 * part} %`,
  ({ content, usedBytes }) => content.subarray(0, Math.floor(usedBytes * part)),
];
const zeros = (what: string, from: number, sizeBytes: number): Way => [
  `has ${sizeBytes} zeros ${what}`,
  ({ content, usedBytes }) => {
    const start = Math.max(0, Math.min(Math.floor(usedBytes * from), usedBytes - sizeBytes));
    return Buffer.from(content).fill(0, start, Math.min(start + sizeBytes, usedBytes));
  },
];
const flip = (part: number): Way => [
  `has a flipped bit at ${100 * part} %`,
  ({ content, usedBytes, random }) => {
    const broken = Buffer.from(content);
    const spread = Math.min(40, usedBytes >> 3);
    const place = Math.min(usedBytes - 1, Math.floor(usedBytes * part) + random.below(spread + 1));
    broken[place] = (broken[place] ?? 0) ^ (1 << random.below(8));
    return broken;
  },
];

const ways: readonly Way[] = [
  ['is deleted', () => undefined],
  ['is empty', () => Buffer.alloc(0)],
  ['is zeroed', ({ content }) => Buffer.alloc(content.length)],
  ['has its content duplicated', ({ content, usedBytes }) => twice(content, usedBytes)],
  ['has lost its last byte', ({ content, usedBytes }) => content.subarray(0, usedBytes - 1)],
  cut(0.2),
  cut(0.5),
  cut(0.9),
  zeros('at the start', 0, 8),
  zeros('at the start', 0, 96),
  zeros('at the start', 0, 512),
  zeros('in the middle', 0.5, 512),
  zeros('at the end', 1, 200),
  flip(0),
  flip(0.2),
  flip(0.4),
  flip(0.6),
  flip(0.8),
];

const twice = (content: Buffer, usedBytes: number): Buffer =>
  Buffer.concat([content.subarray(0, usedBytes), content.subarray(0, usedBytes)]);

type Kind = {
  readonly what: string;
  readonly pattern: RegExp;
  readonly expected: Expectation;
  /** Which file of this kind to corrupt. */
  readonly place: 'oldest' | 'middle' | 'newest';
  /** Whether the server must report this corruption in its log. */
  readonly isTold: (how: string, usedBytes: number) => boolean;
};

const inLog = {
  pattern: /\.wal$/,
  expected: 'heals',
  // In a small file the corruption may hit only a marker record, which loses no entry.
  isTold: (how: string, usedBytes: number) => !harmless.includes(how) && usedBytes > 2000,
} as const;
const inArchive = { pattern: /\.jrn$/, expected: 'heals', isTold: () => true } as const;
const kinds: readonly Kind[] = [
  { what: 'the oldest log file', ...inLog, place: 'oldest' },
  { what: 'a log file in the middle', ...inLog, place: 'middle' },
  { what: 'the newest log file', ...inLog, place: 'newest' },
  { what: 'the oldest archive file', ...inArchive, place: 'oldest' },
  { what: 'an archive file in the middle', ...inArchive, place: 'middle' },
  { what: 'the newest archive file', ...inArchive, place: 'newest' },
  {
    what: 'the snapshot',
    pattern: /\.snap$/,
    expected: 'heals',
    place: 'newest',
    isTold: how => how !== 'is deleted',
  },
  {
    what: 'metadata.json',
    pattern: /^metadata\.json$/,
    // A flipped bit may only change insignificant JSON whitespace.
    expected: 'either',
    place: 'newest',
    isTold: () => false,
  },
];

export function filesOf(directory: string, pattern: RegExp): string[] {
  const numberIn = (name: string): number => Number(/\d+/.exec(name)?.[0] ?? 0);
  return readdirSync(directory)
    .filter(name => pattern.test(name))
    .sort((a, b) => numberIn(a) - numberIn(b));
}

function fileOf(directory: string, { pattern, place }: Kind): string | undefined {
  const names = filesOf(directory, pattern);
  const places = { oldest: 0, middle: names.length >> 1, newest: names.length - 1 };
  return names[places[place]];
}

const inOneFile = (kind: Kind, [how, change]: Way): Mutation => ({
  what: `${kind.what} ${how}`,
  expected: kind.expected,
  apply: ({ victim, random }) => {
    const name = fileOf(victim, kind);
    if (name === undefined) return undefined;
    const path = join(victim, name);
    const content = readFileSync(path);
    const usedBytes = content.findLastIndex(byte => byte !== 0) + 1;
    const broken = change({ name, content, usedBytes, random });
    if (broken?.equals(content) === true) return undefined;
    if (broken === undefined) rmSync(path);
    else writeFileSync(path, broken);
    return { file: name, isTold: kind.isTold(how, usedBytes) };
  },
});

/** Replaces a file's content with an older version or with the content of another file. */
const exchanged = (
  kind: Kind,
  how: string,
  expected: Expectation,
  find: (scene: Scene, name: string) => string | undefined,
): Mutation => ({
  what: `${kind.what} is replaced by ${how}`,
  expected,
  apply: scene => {
    const name = fileOf(scene.victim, kind);
    const source = name === undefined ? undefined : find(scene, name);
    if (name === undefined || source === undefined || !existsSync(source)) return undefined;
    const [path, content] = [join(scene.victim, name), readFileSync(source)];
    if (content.equals(readFileSync(path))) return undefined;
    writeFileSync(path, content);
    return { file: name, isTold: false };
  },
});

const exchanges = (kind: Kind): Mutation[] => [
  exchanged(kind, 'its older version', kind.expected, ({ older }, name) =>
    older[0] === undefined ? undefined : join(older[0], name),
  ),
  exchanged(kind, 'an older file of the same kind', kind.expected, ({ older }) => {
    const [directory] = older.slice(-1);
    const name = directory === undefined ? undefined : fileOf(directory, kind);
    return directory === undefined || name === undefined ? undefined : join(directory, name);
  }),
  exchanged(kind, 'another file from the same directory', kind.expected, ({ victim }, name) => {
    const beside = filesOf(victim, kind.pattern).filter(one => one !== name);
    return beside[0] === undefined ? undefined : join(victim, beside[0]);
  }),
  // A file that is identical on all servers may be accepted, but not one with another server's ID.
  exchanged(kind, 'a file from another server', 'either', ({ other }) => {
    const name = fileOf(other, kind);
    return name === undefined ? undefined : join(other, name);
  }),
];

const allGone = (what: string, pattern: RegExp): Mutation => ({
  what,
  expected: 'heals',
  apply: ({ victim }) => {
    const names = filesOf(victim, pattern);
    for (const name of names) rmSync(join(victim, name));
    const file = names.at(-1);
    // The server cannot name a snapshot file that was deleted.
    return file === undefined ? undefined : { file, isTold: !file.endsWith('.snap') };
  },
});

const replaced = (
  what: string,
  expected: Expectation,
  pattern: RegExp,
  find: (scene: Scene) => string | undefined,
): Mutation => ({
  what,
  expected,
  apply: scene => {
    const source = find(scene);
    if (source === undefined || !existsSync(source)) return undefined;
    for (const name of filesOf(scene.victim, pattern)) rmSync(join(scene.victim, name));
    for (const name of filesOf(source, pattern)) {
      cpSync(join(source, name), join(scene.victim, name), { recursive: true });
    }
    return { file: '', isTold: false };
  },
});

/**
 * Simulates a crash between writing a snapshot and archiving its entries, plus the loss of the log.
 */
const neverArchived: Mutation = {
  what: 'entries due for archiving are missing from both the archive and the log',
  expected: 'heals',
  apply: ({ victim }) => {
    const [last, newest] = filesOf(victim, /\.jrn$/).slice(-2);
    if (last === undefined || newest === undefined) return undefined;
    const [throughIndex, , lastSeq] = last.match(/\d+/g)?.map(Number) ?? [];
    const adapter = new DurableJsonAdapter(join(victim, 'metadata.json'), nodeFileSystem);
    const owner = { clusterName: '', nodeId: '', directoryId: '-' };
    const metadata = new Metadata(adapter, newDocument(owner));
    const firstSeq = metadata.archiveFloor?.firstSeq ?? 1;
    metadata.update({
      archiveFloor: { firstSeq, lastSeq: lastSeq ?? 0, throughIndex: throughIndex ?? 0 },
    });
    for (const name of [newest, ...filesOf(victim, /\.wal$/)]) rmSync(join(victim, name));
    return { file: newest, isTold: true };
  },
};

const everything = /^(?!lock$|damaged-)/;
const directories: readonly Mutation[] = [
  neverArchived,
  allGone('all log files are deleted', /\.wal$/),
  allGone('all archive files are deleted', /\.jrn$/),
  allGone('log and snapshot are deleted', /\.(wal|snap)$/),
  allGone('log and archive are deleted', /\.(wal|jrn)$/),
  allGone('snapshot and archive are deleted', /\.(snap|jrn)$/),
  allGone('everything but the metadata is deleted', /\.(wal|snap|jrn)$/),
  replaced('the directory is rolled back by one boot', 'refuses', everything, s => s.older[0]),
  replaced('the directory is rolled back by two boots', 'refuses', everything, s => s.older[1]),
  replaced('data files are rolled back by one boot', 'heals', /\.(wal|jrn|snap)$/, s => s.older[0]),
  replaced(
    'data files are rolled back by two boots',
    'heals',
    /\.(wal|jrn|snap)$/,
    s => s.older[1],
  ),
  replaced('the log is rolled back by one boot', 'heals', /\.wal$/, s => s.older[0]),
  replaced('the archive is rolled back by two boots', 'heals', /\.jrn$/, s => s.older[1]),
  replaced('the snapshot is rolled back by two boots', 'heals', /\.snap$/, s => s.older[1]),
  replaced('the directory comes from another server', 'refuses', everything, s => s.other),
  replaced('the log comes from another server', 'refuses', /\.wal$/, s => s.other),
  replaced('the archive comes from another server', 'either', /\.jrn$/, s => s.other),
];

export const mutations: readonly Mutation[] = [
  ...kinds.flatMap(kind => [...ways.map(way => inOneFile(kind, way)), ...exchanges(kind)]),
  ...directories,
];

/** Returns every corrupted variant of an arbitrary file, such as a backup. */
export const damagesOf = (name: string, content: Buffer, random: Random) =>
  ways.flatMap(([how, change]) => {
    const broken = change({ name, content, usedBytes: content.length, random });
    return broken === undefined || broken.equals(content) ? [] : [{ how, broken }];
  });
