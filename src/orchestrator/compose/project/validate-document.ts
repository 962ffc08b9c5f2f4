import { validateFully } from '../../../common/errors/validation-message.ts';
import { BadDeployment } from '../bad-deployment.ts';
import type { Diagnostics } from '../diagnostics.ts';
import { type ComposeDocument, composeDocumentSchema } from '../keys/document-keys.ts';
import { listIgnoredKeys } from '../keys/support.ts';
import {
  findNearest,
  getChild,
  type KeyPath,
  type Position,
  type TreeNode,
  toPlainData,
  withChild,
} from '../syntax/tree.ts';

/** Reports problems by key path. A problem continues the sentence that begins with the path. */
export type Reporter = {
  error(path: KeyPath, problem: string, kind?: BadDeployment['kind']): void;
  warn(path: KeyPath, problem: string): void;
  locate(path: KeyPath): Position;
  /** Whether a key below `path` was reported as invalid and left out. */
  hasInvalidKey(path: KeyPath): boolean;
};

/** An object reports one unknown key per round. */
const roundsMax = 10;
/** A document with more invalid values is not examined further. */
const issuesMax = 200;
const messageOptions = {
  describePath: (path: string) => (path === '' ? 'the document' : `"${path}"`),
  noun: 'key',
};

const startsWith = (path: KeyPath, prefix: KeyPath): boolean =>
  prefix.every((key, depth) => path[depth] === key);

/**
 * Validates the keys and their values. An invalid key is reported and then left out, so that the
 * later checks still find the problems of the others. Throws a BadDeployment if nothing valid is left.
 */
export function validateDocument(
  root: TreeNode,
  diagnostics: Diagnostics,
): { readonly document: ComposeDocument; readonly report: Reporter } {
  const removedPaths: KeyPath[] = [];
  let tree = root;
  for (let round = 0; round < roundsMax && removedPaths.length <= issuesMax; round += 1) {
    const result = validateFully(composeDocumentSchema, toPlainData(tree), messageOptions);
    if (result.type === 'valid') {
      const report = createReporter(root, removedPaths, diagnostics);
      for (const { path, reason } of listIgnoredKeys(result.value))
        report.warn(path, `is ignored: ${reason}`);
      return { document: result.value, report };
    }
    // A key that is missing only because it was removed is not the user's problem.
    const issues = result.issues
      .slice(0, issuesMax + 1)
      .filter(
        ({ path }) => path.length > 2 || !removedPaths.some(other => startsWith(other, path)),
      );
    if (issues.length === 0) break;
    for (const { path, problem } of issues) {
      const { position } = findNearest(root, path);
      // After an error in a variable, the value is incomplete.
      if (round > 0 || !diagnostics.hasErrorAt(position)) diagnostics.error(position, problem);
      // The depth of `services.web.ports`.
      removedPaths.push(path.slice(0, 3));
      tree = removeKey(tree, path.slice(0, 3));
    }
  }
  // The errors are in `diagnostics`.
  throw new BadDeployment('invalid', []);
}

function removeKey(node: TreeNode, [key, ...rest]: KeyPath): TreeNode {
  if (key === undefined || node.kind !== 'map') return node;
  const child = rest.length > 0 ? getChild(node, key) : undefined;
  return withChild(node, String(key), child && removeKey(child, rest));
}

function createReporter(
  root: TreeNode,
  removedPaths: readonly KeyPath[],
  diagnostics: Diagnostics,
): Reporter {
  const locate = (path: KeyPath): Position => findNearest(root, path).position;
  return {
    locate,
    hasInvalidKey: path => removedPaths.some(removedPath => startsWith(removedPath, path)),
    error(path, problem, kind) {
      if (removedPaths.some(removedPath => startsWith(path, removedPath))) return;
      diagnostics.error(locate(path), `"${path.join('.')}" ${problem}`, kind);
    },
    warn: (path, problem) => diagnostics.warn(locate(path), `"${path.join('.')}" ${problem}`),
  };
}
