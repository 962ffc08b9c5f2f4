/** Largest edit distance that still counts as a typo. */
const typoEditsMax = 2;

/** Returns the known name with the smallest edit distance, or undefined if none is close. */
export function nearestName(input: string, knownNames: readonly string[]): string | undefined {
  // Allow fewer edits for short names, which would otherwise match unrelated ones.
  const allowedEdits = Math.min(typoEditsMax, Math.floor(input.length / 2));
  const lowercaseInput = input.toLowerCase();
  for (let edits = 0; edits <= allowedEdits; edits += 1) {
    const closestName = knownNames.find(other =>
      isWithinEdits(lowercaseInput, other.toLowerCase(), edits),
    );
    if (closestName !== undefined) return closestName;
  }
  return undefined;
}

/** `force` overrides a safeguard, so no message proposes it for another name, such as `fence`. */
export const isSafeSuggestion = (name: string): boolean => name !== 'force';

/** Returns a message suffix such as `; did you mean "ttl"?`, or '' if no name is close. */
export function didYouMean(input: string, knownNames: readonly string[]): string {
  const closestName = nearestName(input, knownNames.filter(isSafeSuggestion));
  return closestName === undefined ? '' : `; did you mean "${closestName}"?`;
}

/**
 * Whether the strings differ by at most `edits` insertions, deletions, substitutions or swaps. This
 * uses no package, because custom state machines produce these suggestions during apply.
 */
function isWithinEdits(left: string, right: string, edits: number): boolean {
  if (left === right) return true;
  if (edits === 0 || Math.abs(left.length - right.length) > edits) return false;
  let index = 0;
  while (left[index] === right[index]) index += 1;
  const [leftRest, rightRest] = [left.slice(index), right.slice(index)];
  const isSwapped = leftRest[0] === rightRest[1] && leftRest[1] === rightRest[0];
  return (
    isWithinEdits(leftRest.slice(1), rightRest, edits - 1) ||
    isWithinEdits(leftRest, rightRest.slice(1), edits - 1) ||
    isWithinEdits(leftRest.slice(1), rightRest.slice(1), edits - 1) ||
    (isSwapped && isWithinEdits(leftRest.slice(2), rightRest.slice(2), edits - 1))
  );
}
