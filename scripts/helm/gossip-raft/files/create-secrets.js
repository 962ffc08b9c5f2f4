/*
 * Creates the Secrets of a release that do not exist yet: node create-secrets.mjs PLAN
 *
 * The Job may create Secrets, but not read or change them. It can be interrupted and repeated at any
 * point, because it stores the CA key before anything that depends on it.
 */
import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, readFileSync } from 'node:fs';
import { request } from 'node:https';
import { text } from 'node:stream/consumers';

/** @typedef {{ certificate: string, ca: string, caKey: string, hosts: string[] }} TlsPlan */
/** @type {{ name: string, admin?: string, tls?: TlsPlan }} The release, and its Secrets. */
const plan = JSON.parse(process.argv[2]);
const account = '/var/run/secrets/kubernetes.io/serviceaccount';
const requestTimeoutMs = 30_000;
const hasStoredCa = existsSync('/ca/tls.key');
const caKeyFile = hasStoredCa ? '/ca/tls.key' : '/work/tls/ca.key';

try {
  const storedCa = hasStoredCa ? ['--ca-cert=/ca/tls.crt', `--ca-key=${caKeyFile}`] : [];
  runCli('init', '--dir=/work', ...storedCa, 'unused=localhost:7051');
  if (plan.admin !== undefined)
    await create(plan.admin, { token: read('/work/admin.token').trim() });
  if (plan.tls !== undefined && !(await exists(plan.tls.certificate))) await issue(plan.tls);
} catch (error) {
  console.error(error.message);
  process.exit(1);
}

/** @param {TlsPlan} tls */
async function issue({ certificate, ca, caKey, hosts }) {
  const trust = { 'ca.crt': read('/work/tls/ca.pem') };
  if (!hasStoredCa) {
    // The running servers and their clients would not trust a second CA.
    const keyPair = { 'tls.crt': trust['ca.crt'], 'tls.key': read(caKeyFile) };
    if ((await exists(ca)) || !(await create(caKey, keyPair))) {
      throw new Error(
        `cannot issue a certificate: this release has a CA, but the Secret ${caKey} was missing ` +
          'when this pod started. Put it back, or set tls.existingSecret',
      );
    }
  }
  await create(ca, trust);
  const flags = ['--config=/work/cluster-configuration.json', `--ca-key=${caKeyFile}`];
  runCli('tls', 'issue', 'server', '*', ...flags, ...hosts.map(host => `--host=${host}`));
  await create(certificate, {
    ...trust,
    'tls.crt': read('/work/tls/tls.crt'),
    'tls.key': read('/work/tls/tls.key'),
  });
}

/**
 * Creates a Secret. Returns false if it already exists.
 * @param {string} name
 * @param {Record<string, string>} stringData
 */
async function create(name, stringData) {
  const type = 'tls.key' in stringData ? 'kubernetes.io/tls' : 'Opaque';
  const isCreated = await post(name, { type, stringData });
  console.log(isCreated ? `created the Secret ${name}` : `kept the existing Secret ${name}`);
  return isCreated;
}

/** @param {string} name */
async function exists(name) {
  return !(await post(name, {}, '?dryRun=All'));
}

/**
 * @param {string} name
 * @param {object} fields
 * @returns {Promise<boolean>} False if the name is taken.
 */
async function post(name, fields, query = '') {
  const pending = request({
    host: process.env.KUBERNETES_SERVICE_HOST,
    port: process.env.KUBERNETES_SERVICE_PORT,
    method: 'POST',
    path: `/api/v1/namespaces/${read(`${account}/namespace`)}/secrets${query}`,
    ca: read(`${account}/ca.crt`),
    headers: {
      authorization: `Bearer ${read(`${account}/token`)}`,
      'content-type': 'application/json',
    },
    signal: AbortSignal.timeout(requestTimeoutMs),
  });
  const labels = { 'app.kubernetes.io/name': plan.name };
  pending.end(JSON.stringify({ metadata: { name, labels }, ...fields }));
  const [response] = await once(pending, 'response').catch(cause => {
    throw new Error(`cannot reach the Kubernetes API: ${cause.message}`, { cause });
  });
  const body = await text(response);
  if (response.statusCode === 201 || response.statusCode === 409)
    return response.statusCode === 201;
  throw new Error(`cannot create the Secret ${name}: status ${response.statusCode}, ${body}`);
}

/** @param {string[]} args */
function runCli(...args) {
  execFileSync('gossip-raft', args, { stdio: ['ignore', 'ignore', 'pipe'] });
}

/** @param {string} file */
function read(file) {
  return readFileSync(file, 'utf8');
}
