import { cpSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { ExecutionContext } from 'ava';
import { extractRelease } from '../fixtures/release-build.ts';
import { chart } from './render.ts';

export function createFolder(t: ExecutionContext): string {
  const folder = mkdtempSync(join(tmpdir(), 'chart-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  return folder;
}

/** Returns the path of a chart that includes ours once for each dependency. */
export function createParent(
  t: ExecutionContext,
  entries: readonly object[],
  source = chart,
): string {
  const folder = createFolder(t);
  cpSync(source, join(folder, 'charts/gossip-raft'), { recursive: true });
  const dependencies = entries.map(entry => ({ name: 'gossip-raft', version: '*', ...entry }));
  const description = { apiVersion: 'v2', name: 'shop', version: '1.0.0', dependencies };
  writeFileSync(join(folder, 'Chart.yaml'), JSON.stringify(description));
  return folder;
}

export function extractReleasedChart(t: ExecutionContext): string {
  const folder = createFolder(t);
  extractRelease('0.9.0', [chart], folder);
  return join(folder, chart);
}
