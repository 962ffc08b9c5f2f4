import { basename, dirname, join } from 'node:path';
import { crc32 } from 'node:zlib';
import { mebibyte } from '../../../common/types.ts';
import { type ArchiveFile, toIndexPath } from '../archive-file.ts';
import type { RunIdentity } from './format.ts';

/*
 * Each archive file has a run, and the runs of consecutive files are merged level by level. Merged
 * runs stay beside their children, so that one can be deleted at any time without a rewrite.
 */

export const childrenPerRun = 16;
/** This bounds the work that one changed file causes. With full files, a run covers up to 4 GiB. */
const runMaxArchiveBytes = 8192 * mebibyte;
/** A rewritten file is often rewritten again soon, so a merge waits 1 s per full file that it covers. */
const quietMsPerByte = 1000 / (16 * mebibyte);

/** The place of a run in the tree. The run of a single file has level 0, and may not exist yet. */
export type IndexNode = RunIdentity & {
  readonly path: string;
  readonly level: number;
  readonly lastSeq: number;
  readonly files: readonly ArchiveFile[];
  readonly archiveBytes: number;
  readonly children: readonly IndexNode[];
  /** When one of its files was last rewritten, in monotonic time. */
  rewrittenAtMs: number;
  parent: IndexNode | undefined;
};

export const createFileNode = (file: ArchiveFile): IndexNode => ({
  seed: crc32(`${basename(file.path)} ${file.sizeBytes}`),
  firstSeq: file.firstSeq,
  baseMs: file.wallMs,
  path: toIndexPath(file.path),
  level: 0,
  lastSeq: file.lastSeq,
  files: [file],
  archiveBytes: file.plainBytes,
  children: [],
  rewrittenAtMs: Number.NEGATIVE_INFINITY,
  parent: undefined,
});

/**
 * The name has the form of a file's index, so that an older release deletes it as an orphan. That
 * release could otherwise erase a stream and leave its name here.
 */
export function createParentNode(children: readonly IndexNode[]): IndexNode {
  const [first, last] = [children[0], children.at(-1)] as [IndexNode, IndexNode];
  const seed = crc32(children.map(child => child.seed).join());
  const level = first.level + 1;
  return {
    seed,
    firstSeq: first.firstSeq,
    baseMs: last.baseMs,
    path: join(
      dirname(first.path),
      `entries-${level}-${first.firstSeq}-${last.lastSeq}-${seed}.idx`,
    ),
    level,
    lastSeq: last.lastSeq,
    files: children.flatMap(({ files }) => files),
    archiveBytes: children.reduce((sum, { archiveBytes }) => sum + archiveBytes, 0),
    children,
    rewrittenAtMs: Math.max(...children.map(({ rewrittenAtMs }) => rewrittenAtMs)),
    parent: undefined,
  };
}

/** Returns the file of a node of level 0. */
export const getFile = ({ files }: IndexNode): ArchiveFile => files[0] as ArchiveFile;

export const findRoot = (node: IndexNode): IndexNode =>
  node.parent === undefined ? node : findRoot(node.parent);

export function attach(node: IndexNode): void {
  for (const child of node.children) child.parent = node;
}

/** Takes a node's ancestors out of the tree, and returns them. */
export function detachAncestors({ parent }: IndexNode): IndexNode[] {
  if (parent === undefined) return [];
  for (const child of parent.children) child.parent = undefined;
  return [parent, ...detachAncestors(parent)];
}

/** Attaches the merged runs among `names` that match the files. Returns the names that it used. */
export function restoreTree(
  fileNodes: readonly IndexNode[],
  names: readonly string[],
): Set<string> {
  const byFirstSeq = new Map(fileNodes.map(node => [node.firstSeq, node]));
  const used = new Set<string>();
  const lowestFirst = names
    .map(name => ({ name, numbers: name.match(/\d+/g)?.map(Number) ?? [] }))
    .sort((a, b) => (a.numbers[0] ?? 0) - (b.numbers[0] ?? 0));
  for (const { name, numbers } of lowestFirst) {
    const [, firstSeq = 0, lastSeq = 0] = numbers;
    const children: IndexNode[] = [];
    for (let seq = firstSeq; seq <= lastSeq && children.length < childrenPerRun;) {
      const node = byFirstSeq.get(seq);
      if (node === undefined) break;
      children.push(findRoot(node));
      seq = findRoot(node).lastSeq + 1;
    }
    const parent = children.length === 0 ? undefined : createParentNode(children);
    if (parent === undefined || basename(parent.path) !== name) continue;
    attach(parent);
    used.add(name);
  }
  return used;
}

/**
 * Yields the merges that would shorten the list of roots, oldest first, each with its earliest time.
 * Fewer than 16 roots are merged only between higher ones, where their number cannot grow. That
 * spares the oldest files, which retention deletes one by one.
 */
export function* listMerges(
  roots: Iterable<IndexNode>,
): Generator<{ readonly node: IndexNode; readonly dueAtMs: number }> {
  let [siblings, isAfterHigher]: [IndexNode[], boolean] = [[], false];
  let previous: IndexNode | undefined;
  for (const root of roots) {
    const rise = previous?.lastSeq === root.firstSeq - 1 ? root.level - previous.level : Number.NaN;
    if (rise !== 0) {
      if (rise > 0 && isAfterHigher) yield* propose(siblings);
      [siblings, isAfterHigher] = [[], rise < 0];
    }
    if (siblings.push(root) === childrenPerRun) yield* propose(siblings.splice(0));
    previous = root;
  }
}

function* propose(children: readonly IndexNode[]): ReturnType<typeof listMerges> {
  if (children.length === 0) return;
  const node = createParentNode(children);
  if (node.archiveBytes <= runMaxArchiveBytes)
    yield { node, dueAtMs: node.rewrittenAtMs + node.archiveBytes * quietMsPerByte };
}
