import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { createReadStream, readFileSync } from 'node:fs';
import { isIPv6 } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { pipeline } from 'node:stream/promises';
import { quote } from './host.js';

const hostModule = readFileSync(new URL('./host.js', import.meta.url)).toString('base64');
/**
 * Runs on the host, on any version of Node.js that has modules. The request contains a private key,
 * so it arrives on stdin and a parse error, which would quote it, is never printed. The request is
 * one line, which the content of a file may follow.
 */
const bootstrap = `(async () => {
  const chunks = [];
  const input = process.stdin[Symbol.asyncIterator]();
  do chunks.push((await input.next()).value); while (!chunks[chunks.length - 1].includes(10));
  const head = Buffer.concat(chunks);
  const { code, request } = JSON.parse(head.subarray(0, head.indexOf(10)));
  request.upload = (async function* () { yield head.subarray(head.indexOf(10) + 1); yield* input; })();
  await (await import("data:text/javascript;base64," + code)).serve(request);
})().catch(() => {
  console.error("the request is incomplete, or Node.js " + process.version + " is too old");
  process.exit(1);
})`.replaceAll(/\s+/g, ' ');

const sshOptions = ['BatchMode=yes', 'ConnectTimeout=10', 'ServerAliveInterval=5'];
const sshFailureCode = 255;
/** Time limit of one step on a host, in addition to its health check. */
const stepTimeoutMs = 30 * 60_000;

export class UnreachableError extends Error {}

/** One server, and the means to run the steps of host.js on its machine. */
class Target {
  #command;
  #identity;

  constructor(
    { name, host, port, httpPort, etcdPort, label, command, prefix },
    { settings, isSecured },
  ) {
    if ([port, httpPort].includes(etcdPort)) {
      throw new Error(`--etcd: ${name} already uses port ${etcdPort}; choose another`);
    }
    const wildcard = isIPv6(host) ? '::' : '0.0.0.0';
    // An unsecured server must not listen on a public interface by accident.
    const bind = settings.bind ?? (isSecured ? wildcard : host);
    Object.assign(this, { name, host, port, httpPort, etcdPort, label, bind });
    this.#command = command;
    this.#identity = { name, prefix, deploymentId: settings.id, isSystem: !settings.unprivileged };
  }

  /** Runs a step and returns its result. An error names the host and the step. */
  async call(step, { uploadPath, ...fields } = {}) {
    const [program, ...args] = this.#command;
    const child = spawn(program, args, {
      env: { ...process.env, GOSSIP_RAFT_TOKEN: undefined },
      // A file can have any size. The keep-alives of ssh detect a dead connection.
      timeout: uploadPath !== undefined ? 0 : stepTimeoutMs + (fields.timeoutMs ?? 0),
    });
    // The exit code reports a broken connection.
    child.stdin.on('error', () => undefined);
    const request = { ...this.#identity, ...fields, step };
    child.stdin.write(`${JSON.stringify({ code: hostModule, request })}\n`);
    if (uploadPath === undefined) child.stdin.end();
    // The step reports an incomplete file.
    else pipeline(createReadStream(uploadPath), child.stdin).catch(() => undefined);
    const [stdout, stderr, [code]] = await Promise.all([
      text(child.stdout),
      text(child.stderr),
      once(child, 'close'),
    ]);
    // Login scripts may print lines before the result.
    if (code === 0) return JSON.parse(stdout.trim().split('\n').at(-1));
    const cause = child.killed ? 'timed out' : stderr.trim();
    if (code === sshFailureCode) {
      throw new UnreachableError(
        `${this.label} is unreachable over ssh at step "${step}": ${cause}`,
      );
    }
    throw new Error(`${this.label} failed at step "${step}": ${cause}`);
  }
}

export function createLocalTargets(count, cluster) {
  const nodes = cluster.configuration
    ? Object.entries(cluster.configuration.nodes)
    : Array.from({ length: count ?? 3 }, (_, index) => [
        `n${index}`,
        { host: '127.0.0.1', port: cluster.port + index },
      ]);
  if (count !== undefined && count !== nodes.length) {
    const path = cluster.configurationPath;
    throw new Error(`the server count in ${path} is ${nodes.length}, not ${count}; edit the file`);
  }
  const command = [process.execPath, '-e', bootstrap];
  return nodes.map(([name, node], index) => {
    const prefix = join(cluster.path, 'servers', name);
    // Numbering by name keeps the ports of the other servers when one is removed.
    const offset = Number(/^n(\d+)$/.exec(name)?.[1] ?? index);
    const { httpPort, etcd } = cluster.settings;
    const ports = { httpPort: httpPort + offset, etcdPort: etcd && etcd + offset };
    return new Target({ ...node, ...ports, name, label: name, prefix, command }, cluster);
  });
}

/** Matches hosts to configured servers by address, so that their order does not matter. */
export function parseRemoteTargets(args, cluster, { sshConfig }) {
  const hosts = args.map(parseHostArgument);
  const nodes = cluster.configuration
    ? Object.entries(cluster.configuration.nodes)
    : hosts.map(({ host }, index) => [`n${index}`, { host, port: cluster.port }]);
  const { httpPort, etcd: etcdPort, prefix, unprivileged } = cluster.settings;
  return hosts.map(({ destination, host }, index) => {
    if (
      hosts.slice(0, index).some(seen => seen.host === host || seen.destination === destination)
    ) {
      throw new Error(`${args[index]} repeats an earlier host; each host runs one server`);
    }
    const [name, node] = nodes.find(([, listed]) => listed.host === host) ?? [];
    if (name === undefined) {
      throw new Error(
        `${host} is not in ${cluster.configurationPath}; add it or use another --dir`,
      );
    }
    const command = createSshCommand(destination, sshConfig, unprivileged);
    const label = `${name} (${destination})`;
    return new Target({ ...node, name, label, httpPort, etcdPort, prefix, command }, cluster);
  });
}

function parseHostArgument(argument) {
  const [, user = '', sshHost = '', host = sshHost] =
    /^(\w[\w.-]*@)?([^=]+)(?:=(.+))?$/.exec(argument) ?? [];
  if ([sshHost, host].every(name => isIPv6(name) || /^\w[\w.-]*$/.test(name))) {
    return { destination: user + sshHost, host };
  }
  throw new Error(
    `invalid host ${JSON.stringify(argument)}: expected [USER@]HOST[=ADDRESS]; ` +
      'set ports with --port or --ssh-config',
  );
}

function createSshCommand(destination, sshConfig, isUnprivileged) {
  const orFail = message => `|| { echo "${message}" >&2; exit 1; }`;
  const becomeRoot =
    '[ "$(id -u)" = 0 ] || { sudo="sudo -n"; $sudo true; } ' +
    orFail('log in as root, allow sudo without a password, or pass --unprivileged');
  const script = [
    `node=$(command -v node) ${orFail('node is not on the PATH; install Node.js')}`,
    'sudo=',
    ...(isUnprivileged ? [] : [becomeRoot]),
    `exec $sudo "$node" -e ${quote(bootstrap)}`,
  ].join('; ');
  return [
    ...['ssh', '-T', ...sshOptions.flatMap(option => ['-o', option])],
    ...(sshConfig === undefined ? [] : ['-F', sshConfig]),
    ...['--', destination, `sh -c ${quote(script)}`],
  ];
}
