import type { ObjectNode, Signature, TypeGraph, TypeReference } from './type-graph.ts';

/**
 * Whether user code passes a type to the package (`input`) or receives it (`output`). An exported
 * type counts as `either`; its direction is checked in each signature that uses it.
 */
type Direction = 'input' | 'output' | 'either';
const oppositeDirection = { input: 'output', output: 'input', either: 'either' } as const;

/**
 * Lists the changes that can break a program written against `released`. New exports, members,
 * optional inputs and union variants are allowed, and an optional output may become required.
 * Unlike TypeScript's assignability, this also reports an optional property that was removed or
 * renamed.
 */
export function findTypeBreaks(released: TypeGraph, current: TypeGraph): string[] {
  const comparison = new Comparison(released, current);
  return Object.entries(released.exports).flatMap(([name, before]) => {
    const after = current.exports[name];
    if (after === undefined) return [`${name}: removed`];
    const direction = name.includes(' value ') ? 'output' : 'either';
    return prefix(name, comparison.compare(before, after, direction));
  });
}

const prefix = (path: string, breaks: readonly string[]): string[] => breaks.map(one => path + one);

const shortest = (candidates: readonly string[][]): string[] | undefined =>
  candidates.toSorted((a, b) => a.length - b.length)[0];

function listVariants(graph: TypeGraph, type: TypeReference): readonly TypeReference[] {
  const node = typeof type === 'number' ? graph.nodes[type] : undefined;
  return node?.kind === 'union' ? node.of : [type];
}

function listMembers(graph: TypeGraph, index: number): ObjectNode['members'] {
  const node = graph.nodes[index];
  return node !== undefined && 'members' in node ? node.members : {};
}

/**
 * Reduces a type to its general kind: `string` for the literal `"a"`, and `object` for any
 * structured type.
 */
function widen(type: TypeReference): string {
  if (typeof type === 'number') return 'object';
  if (type.startsWith('"')) return 'string';
  return /^-?\d/.test(type) ? 'number' : type;
}

class Comparison {
  readonly #releasedGraph: TypeGraph;
  readonly #current: TypeGraph;
  readonly #results = new Map<string, string[]>();

  constructor(released: TypeGraph, current: TypeGraph) {
    this.#releasedGraph = released;
    this.#current = current;
  }

  compare(before: TypeReference, after: TypeReference, direction: Direction): string[] {
    if (before === 'void' || (after === 'unknown' && direction === 'input')) return [];
    // `any` accepts every value and allows every use that `unknown` does.
    if (before === 'unknown' && after === 'any') return [];
    const oldVariants = listVariants(this.#releasedGraph, before);
    const newVariants = listVariants(this.#current, after);
    // Code that handles an unknown output also handles one whose type the caller chooses.
    if (before === 'unknown' && direction === 'output' && newVariants.includes('generic'))
      return [];
    const breaks = oldVariants.flatMap(old => this.#findVariant(old, newVariants, direction));
    if (direction !== 'output' || breaks.length > 0) return breaks;
    const expected = new Set(oldVariants.map(widen));
    const unexpected = newVariants.map(widen).filter(kind => !expected.has(kind));
    return unexpected.map(kind => `: may now be ${kind}`);
  }

  #findVariant(old: TypeReference, all: readonly TypeReference[], direction: Direction): string[] {
    // Code that handles a missing output also handles one that is always present.
    if (old === 'undefined' && direction !== 'input') return [];
    if (typeof old === 'string') {
      const isWidened = direction === 'input' && all.includes(widen(old));
      return all.includes(old) || isWidened ? [] : [`: no longer includes ${old}`];
    }
    const objects = all.filter(one => typeof one === 'number');
    const tags = Object.entries(listMembers(this.#releasedGraph, old)).filter(
      ([, type]) => typeof type === 'string' && type.startsWith('"'),
    );
    const tagged = objects.filter(one =>
      tags.every(([name, tag]) => listMembers(this.#current, one)[name] === tag),
    );
    const candidates = (tagged.length > 0 ? tagged : objects).map(one =>
      this.#compareOnce(old, one, direction),
    );
    return shortest(candidates) ?? [': no longer an object'];
  }

  #compareOnce(before: number, after: number, direction: Direction): string[] {
    const key = `${before} ${after} ${direction}`;
    const cachedResult = this.#results.get(key);
    if (cachedResult !== undefined) return cachedResult;
    // Assume that this pair of types is compatible while comparing it, so that the comparison of
    // recursive types terminates.
    this.#results.set(key, []);
    const breaks = this.#compareNodes(before, after, direction);
    this.#results.set(key, breaks);
    return breaks;
  }

  #compareNodes(before: number, after: number, direction: Direction): string[] {
    const [old, now] = [this.#releasedGraph.nodes[before], this.#current.nodes[after]];
    if (old && now && 'members' in old && 'members' in now) {
      // User code never implements our classes, so adding a member to a class is not a breaking
      // change.
      return this.#compareObjects(old, now, old.kind === 'instance' ? 'output' : direction);
    }
    if (old?.kind !== 'external' || now?.kind !== 'external' || old.name !== now.name) {
      return [`: no longer ${old?.kind === 'external' ? old.name : 'an object'}`];
    }
    return old.of.flatMap((type, i) =>
      prefix(`<${i}>`, this.compare(type, now.of[i] ?? 'never', direction)),
    );
  }

  #compareObjects(old: ObjectNode, now: ObjectNode, direction: Direction): string[] {
    const breaks = Object.entries(old.members).flatMap(([key, before]) => {
      const name = key.replace(/\?$/, '');
      const memberName = [name, `${name}?`].find(one => Object.hasOwn(now.members, one));
      const after = now.members[memberName ?? ''];
      if (after === undefined) return [`.${name}: removed`];
      // A configuration comes from `loadConfiguration`, which fills in the defaults of new keys.
      const inner = name === 'configuration' && direction === 'input' ? 'either' : direction;
      return prefix(`.${name}`, this.compare(before, after, inner));
    });
    const newlyRequired = Object.keys(now.members).filter(
      key => direction === 'input' && !/[?\]]$/.test(key) && !Object.hasOwn(old.members, key),
    );
    return [
      ...breaks,
      ...newlyRequired.map(name => `.${name}: now required`),
      ...(old.calls ?? []).flatMap(one => this.#findOverload(one, now.calls, direction)),
      ...(old.constructors ?? []).flatMap(one =>
        this.#findOverload(one, now.constructors, direction),
      ),
    ];
  }

  #findOverload(old: Signature, all: ObjectNode['calls'], direction: Direction): string[] {
    const candidates = (all ?? []).map(now => [
      ...(direction === 'output' && now.requiredCount > old.requiredCount
        ? [': requires more arguments']
        : []),
      ...old.parameters.flatMap((type, i) =>
        prefix(
          `(${i})`,
          this.compare(type, now.parameters[i] ?? 'never', oppositeDirection[direction]),
        ),
      ),
      ...prefix('()', this.compare(old.returns, now.returns, direction)),
    ]);
    return shortest(candidates) ?? [': no longer callable'];
  }
}
