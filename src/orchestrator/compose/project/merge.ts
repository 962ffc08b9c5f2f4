import { expandMount } from '../keys/mount-keys.ts';
import {
  getChild,
  getString,
  isNull,
  type MapNode,
  type TreeNode,
  toItems,
} from '../syntax/tree.ts';

/* Compose's rules for merging files, which also apply to `extends` and `include`. */

/** Each pattern matches a path in which the name of the service or resource is replaced by `*`. */
const replacedPattern = /^services\.\*\.(?:command|entrypoint|healthcheck\.test|ulimits\.\w+)$/;
const assignmentsPattern =
  /^(?:services\.\*\.(?:environment|annotations|sysctls|deploy\.labels)|\w+\.\*\.labels)$/;
const namesPattern = /^services\.\*\.(?:depends_on|networks)$/;
const stringOrListPattern = /^services\.\*\.(?:dns|dns_search|env_file|label_file|tmpfs)$/;

/** Merges `override` into `base`. `path` is the location of both in the document. */
export function mergeNodes(
  base: TreeNode | undefined,
  override: TreeNode,
  path: readonly string[] = [],
): TreeNode {
  if (base === undefined || base.tag === 'reset' || override.tag !== undefined) return override;
  const pattern = path.map((key, depth) => (depth === 1 ? '*' : key)).join('.');
  if (replacedPattern.test(pattern)) return override;
  if (isNull(override)) return base;
  const merged = mergeByPattern(base, override, pattern);
  if (merged !== undefined) return merged;
  const [baseMap, overrideMap] = [base, override].map(node =>
    namesPattern.test(pattern) ? namesToMap(node, pattern) : node,
  );
  if (baseMap?.kind !== 'map' || overrideMap?.kind !== 'map') return override;
  const entries = new Map(baseMap.entries);
  for (const [key, child] of overrideMap.entries)
    entries.set(key, mergeNodes(entries.get(key), child, [...path, key]));
  return { ...overrideMap, entries };
}

function mergeByPattern(base: TreeNode, override: TreeNode, pattern: string): TreeNode | undefined {
  const { position } = override;
  if (assignmentsPattern.test(pattern)) {
    const entries = new Map([...toAssignments(base), ...toAssignments(override)]);
    return { kind: 'map', entries, position };
  }
  if (pattern === 'services.*.extra_hosts')
    return { kind: 'list', items: [base, override].flatMap(toHostItems), position };
  const areLists = base.kind === 'list' && override.kind === 'list' && !namesPattern.test(pattern);
  if (areLists || stringOrListPattern.test(pattern))
    return { kind: 'list', items: [base, override].flatMap(toItems), position };
  return undefined;
}

/** Returns the entries of `{NAME: value}` or `["NAME=value"]`. */
function toAssignments(node: TreeNode): Iterable<readonly [string, TreeNode]> {
  if (node.kind === 'map') return node.entries;
  return toItems(node).map(item => {
    const text = getString(item);
    // An entry without a name fails validation.
    if (text === undefined) return ['', item];
    const [name = '', ...parts] = text.split('=');
    const value = parts.length === 0 ? null : parts.join('=');
    return [name, { kind: 'scalar', value, position: item.position }];
  });
}

const toHostItems = (node: TreeNode): readonly TreeNode[] =>
  node.kind === 'map'
    ? [...node.entries].flatMap(([host, addresses]) =>
        toItems(addresses.tag === 'reset' ? undefined : addresses).map(
          (address): TreeNode => ({
            kind: 'scalar',
            value: `${host}=${getString(address) ?? ''}`,
            position: address.position,
          }),
        ),
      )
    : toItems(node);

/** Converts a list of networks or dependencies to the long syntax. */
function namesToMap(node: TreeNode, pattern: string): TreeNode {
  if (node.kind !== 'list') return node;
  const defaults = pattern.endsWith('depends_on')
    ? Object.entries({ condition: 'service_started', required: true })
    : [];
  const toEntry = (item: TreeNode): [string, MapNode] => {
    const { position } = item;
    const entries = new Map<string, TreeNode>(
      defaults.map(([key, value]) => [key, { kind: 'scalar', value, position }]),
    );
    return [getString(item) ?? '', { kind: 'map', entries, position }];
  };
  return { kind: 'map', entries: new Map(node.items.map(toEntry)), position: node.position };
}

type IdentifyItem = (item: TreeNode) => string | undefined;

const identifyFile =
  (folder: string): IdentifyItem =>
  item =>
    getString(getChild(item, 'target')) ??
    `${folder}/${getString(item) ?? getString(getChild(item, 'source'))}`;

/** For each list of a service in which a later item replaces an earlier one, an item's identity. */
const itemIdentities: Readonly<Record<string, IdentifyItem>> = {
  volumes: item =>
    (getString(getChild(item, 'target')) ?? expandMount(getString(item) ?? '')?.target)?.replace(
      /(?<=.)\/$/,
      '',
    ),
  devices: item => {
    const [source, target = source] = getString(item)?.split(':') ?? [];
    return target ?? getString(getChild(item, 'target'));
  },
  secrets: identifyFile('/run/secrets'),
  configs: identifyFile(''),
  env_file: item =>
    `${item.position.source.folder} ${getString(item) ?? getString(getChild(item, 'path'))}`,
};

/** Removes the items of a service's lists that later items replace, such as mounts of one target. */
export function removeReplacedItems(service: TreeNode): TreeNode {
  if (service.kind !== 'map') return service;
  const entries = new Map(service.entries);
  for (const [key, identify] of Object.entries(itemIdentities)) {
    const list = entries.get(key);
    if (list?.kind !== 'list') continue;
    const items = new Map(list.items.map((item, index) => [identify(item) ?? index, item]));
    entries.set(key, { ...list, items: [...items.values()] });
  }
  return { ...service, entries };
}
