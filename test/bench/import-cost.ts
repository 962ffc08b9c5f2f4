/*
 * Measures the CPU time of importing the SDK in a new process, next to the previous release. Both
 * are imported as one file per module, which is how the package ships them.
 */
import { execFileSync } from 'node:child_process';
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import ts from 'typescript';
import { previousRelease } from '../compatibility/release-table.ts';
import { buildRelease } from '../fixtures/release-build.ts';

const rounds = 9;
const compilerOptions = {
  target: ts.ScriptTarget.ES2025,
  module: ts.ModuleKind.ESNext,
  verbatimModuleSyntax: true,
  rewriteRelativeImportExtensions: true,
};

/** Compiles each source file of the release next to itself, and returns the source directory. */
function compileRelease(): string {
  const sources = join(buildRelease(previousRelease).root, 'src');
  for (const name of readdirSync(sources, { recursive: true, encoding: 'utf8' })) {
    if (!name.endsWith('.ts')) continue;
    const path = join(sources, name);
    const { outputText } = ts.transpileModule(readFileSync(path, 'utf8'), { compilerOptions });
    writeFileSync(path.replace(/ts$/, 'js'), outputText);
  }
  return sources;
}

function measureImportMs(specifier: string): number {
  const program = `
    const before = process.cpuUsage();
    await import(${JSON.stringify(specifier)});
    const { user, system } = process.cpuUsage(before);
    process.stdout.write(String((user + system) / 1000));`;
  return Number(execFileSync(process.execPath, ['--input-type=module', '--eval', program]));
}

const median = (values: readonly number[]): number =>
  values.toSorted((a, b) => a - b)[values.length >> 1] ?? Number.NaN;

const release = compileRelease();
console.log(
  `| Import | CPU, median of ${rounds} | ${previousRelease} | Ratio |\n|---|---|---|---|`,
);
for (const [entry, path] of Object.entries({
  client: 'sdk/client.js',
  jobs: 'sdk/jobs/index.js',
})) {
  // Alternate between the two, so that a change in machine load affects both.
  const samples = Array.from({ length: rounds }, () => ({
    currentMs: measureImportMs(`gossip-raft/${entry}`),
    releasedMs: measureImportMs(pathToFileURL(join(release, path)).href),
  }));
  const currentMs = median(samples.map(sample => sample.currentMs));
  const releasedMs = median(samples.map(sample => sample.releasedMs));
  const cells = [
    `\`gossip-raft/${entry}\``,
    `${currentMs.toFixed(0)} ms`,
    `${releasedMs.toFixed(0)} ms`,
    (currentMs / releasedMs).toFixed(2),
  ];
  console.log(`| ${cells.join(' | ')} |`);
}
