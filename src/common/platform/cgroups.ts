import { readFileSync } from 'node:fs';
import { join } from 'node:path/posix';

/**
 * Returns the directories of this process's cgroup and its visible ancestors, in either version of
 * cgroups. Node.js reads only the own group, but a systemd slice or an ECS task limits a parent.
 */
export function listCgroups(controller: 'memory' | 'cpu', read = readIfPresent): string[] {
  const groups = read('/proc/self/cgroup');
  const [, v1Group] =
    new RegExp(`^\\d+:[^:]*\\b${controller}\\b[^:]*:(.*)`, 'm').exec(groups) ?? [];
  const [, v2Group] = /^0::(.*)/m.exec(groups) ?? [];
  const root = join('/sys/fs/cgroup', v1Group === undefined ? '' : controller);
  const names = (v1Group ?? v2Group)?.split('/') ?? [];
  // A group outside this cgroup namespace has no visible ancestor.
  if (names.includes('..')) return [];
  return names.map((_, depth) => join(root, ...names.slice(0, depth + 1)));
}

export function readIfPresent(path: string): string {
  try {
    return readFileSync(path, 'utf8');
  } catch {
    return '';
  }
}
