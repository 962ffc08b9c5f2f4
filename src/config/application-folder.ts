import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

const manifestNames = [
  ...['package.json', 'deno.json', 'pyproject.toml', 'requirements.txt', 'go.mod', 'Cargo.toml'],
  ...['Gemfile', 'composer.json', 'pom.xml', 'build.gradle', 'build.gradle.kts', 'mix.exs'],
];

/** Whether the folder has the manifest of a project other than Gossip-Raft itself. */
export const isApplicationFolder = (folder: string): boolean =>
  manifestNames.some(name => existsSync(join(folder, name))) && !isCheckout(folder);

function isCheckout(folder: string): boolean {
  try {
    return JSON.parse(readFileSync(join(folder, 'package.json'), 'utf8')).name === 'gossip-raft';
  } catch {
    return false;
  }
}
