import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import test, { type ExecutionContext } from 'ava';
import { toDeploymentRequest } from '../../src/api/services/parse-deployment.ts';
import { createLocalWorkspace } from '../../src/cli/services/local-workspace.ts';
import { toDocument } from '../../src/cli/services/project-document.ts';
import { readDeployment } from '../../src/orchestrator/compose/read-deployment.ts';

type Files = Readonly<Record<string, string>>;

const rules = { takenPorts: new Set<number>(), allow: undefined };
const web = (fields: string): string => `services: {web: {image: web, ${fields}}}`;

function convert(t: ExecutionContext, files: Files) {
  const folder = mkdtempSync(join(tmpdir(), 'gossip-raft-'));
  t.teardown(() => rmSync(folder, { recursive: true }));
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const workspace = createLocalWorkspace({ WORD: 'a$b', COUNT: '2' }, folder);
  const input = { from: { workspace, paths: [], profiles: ['on'] }, name: 'shop' };
  const request = toDeploymentRequest(readDeployment(input, rules), { by: 'ada' });
  return { units: request.desired.units, text: toDocument({ ...request, input })?.text };
}

const projects: Readonly<Record<string, Files>> = {
  variables: { 'compose.yaml': web('command: [echo, $WORD, $$5], deploy: {replicas: $COUNT}') },
  'a variable without a value': { 'compose.yaml': web('environment: [WORD, UNSET]') },
  'env_file and label_file': {
    'compose.yaml': web('env_file: a.env, label_file: a.env, environment: {B: own}'),
    'a.env': "A='$x'\nB=file",
  },
  'an override': {
    'compose.yaml': web('ports: ["8080:80"]'),
    'compose.override.yaml': 'services: {web: {ports: !override ["8081:80"]}}',
  },
  profiles: {
    'compose.yaml': 'services: {a: {image: a, profiles: [on]}, b: {image: b, profiles: [off]}}',
  },
  'include and extends': {
    'compose.yaml': 'include: [b.yaml]\nservices: {a: {extends: {file: b.yaml, service: web}}}',
    'b.yaml': web('restart: always'),
  },
};

for (const [feature, files] of Object.entries(projects)) {
  test(`a project with ${feature} becomes one document with the same services`, t => {
    const { units, text = '' } = convert(t, files);
    t.deepEqual(readDeployment({ from: Buffer.from(text), name: 'shop' }, rules).units, units);
  });
}

test('a self-contained file is sent unchanged', t => {
  const file = `# A comment\n${web('restart: always')}`;
  t.is(convert(t, { 'compose.yaml': file }).text, file);
});

test('a project with a secret from a local file has no document', t => {
  const file = `${web('secrets: [key]')}\nsecrets: {key: {file: key.txt}}`;
  t.is(convert(t, { 'compose.yaml': file, 'key.txt': 'secret' }).text, undefined);
});

test('a document never names another deployment than the requested one', t => {
  const file = `ServiceType: Docker\nname: production\n${web('restart: always')}`;
  const { text = '' } = convert(t, { 'compose.yaml': file });
  t.is(readDeployment({ from: Buffer.from(text) }, rules).name, 'shop');
});
