/* Command lines of deploy_local.sh and deploy_remote.sh. */
import { execFileSync } from 'node:child_process';
import { isIP } from 'node:net';
import { join, resolve } from 'node:path';
import { Command, InvalidArgumentError, Option } from 'commander';
import { verifyBackup } from './backup.js';
import { ClusterDirectory } from './cluster-directory.js';
import { bundleMachines } from './machines.js';
import { checkoutRoot, Release } from './release.js';
import { deploy, stopServers } from './rollout.js';
import { createLocalTargets, parseRemoteTargets } from './targets.js';

const integer = max => text => {
  if (/^[1-9]\d*$/.test(text) && Number(text) <= max) return Number(text);
  throw new InvalidArgumentError(`Expected an integer from 1 to ${max}.`);
};

/** Accepts only characters that need no escaping in a systemd unit. */
function parsePrefix(text) {
  if (/^(\/\w[\w.-]*){2,}\/?$/.test(text)) return resolve(text);
  throw new InvalidArgumentError('Expected an absolute path like /srv/raft, without spaces.');
}

function parseBind(text) {
  if (isIP(text) !== 0) return text;
  throw new InvalidArgumentError('Expected an IP address.');
}

const createCommand = kind =>
  new Command(`deploy_${kind}.sh`)
    .option(
      '--dir <dir>',
      'directory on this machine for the configuration and credentials',
      join(checkoutRoot, 'data', `deploy-${kind}`),
    )
    .option('--port <port>', 'gRPC port of a new cluster (default: 7051)', integer(65_535))
    .option('--http-port <port>', 'port of the HTTP API (default: 8081)', integer(65_535))
    .option(
      '--etcd <port>',
      "also serve etcd's v3 API on this port (default: off)",
      integer(65_535),
    )
    .option('--no-etcd', "stop serving etcd's API")
    .option(
      '--machine <file>',
      'copy and load the state machines that this module exports; may be repeated',
      (file, files) => [...(files || []), resolve(file)],
    )
    .option('--no-machine', 'stop loading the files of earlier runs')
    .option('--from <dir>', 'deploy this built checkout (default: build the current one)')
    .option('--timeout <seconds>', 'time limit of each health check', integer(86_400), 120)
    .option('--insecure', 'deploy without TLS and tokens, on a trusted network')
    .addOption(
      new Option(
        '--restore <file>',
        'restore this backup on every host before any server starts',
      ).conflicts('stop'),
    )
    .option('--dry-run', 'check the hosts and print the steps, but change nothing')
    .option('--stop', 'stop the servers and keep their data');

const local = createCommand('local')
  .description('Deploy a cluster on consecutive loopback ports. Run it again to upgrade.')
  .argument('[count]', 'number of servers (default: 3, or the current number)', integer(99))
  .action((count, options) =>
    run({ ...options, unprivileged: true, bind: '127.0.0.1' }, cluster =>
      createLocalTargets(count, cluster),
    ),
  );

const remote = createCommand('remote')
  .description('Deploy one server to each host over ssh. Run it again to upgrade.')
  .argument('<host...>', '[USER@]HOST[=ADDRESS]; peers and clients use ADDRESS (default: HOST)')
  .option('--ssh-config <file>', 'ssh configuration with ports, keys or jump hosts')
  .option('--bind <ip>', 'listen address (default: all; with --insecure, ADDRESS)', parseBind)
  .option('--prefix <dir>', 'installation directory (default: /opt/gossip-raft)', parsePrefix)
  .option('--unprivileged', 'run as the ssh user in ~/.gossip-raft, without sudo or systemd')
  .action((hosts, options) => run(options, cluster => parseRemoteTargets(hosts, cluster, options)));

async function run(options, createTargets) {
  if (options.from === undefined && !options.stop) {
    execFileSync('npm', ['run', '--silent', 'build'], { cwd: checkoutRoot, stdio: 'inherit' });
  }
  const release = new Release(resolve(options.from ?? checkoutRoot));
  const cluster = await ClusterDirectory.open(release, options);
  const targets = createTargets(cluster);
  const backup =
    options.restore === undefined ? undefined : await verifyBackup(options.restore, release);
  if (options.stop) return stopServers(targets, options);
  const machines = await bundleMachines(cluster.machinePaths);
  return deploy({ release, cluster, targets, backup, machines, options });
}

const [kind, ...args] = process.argv.slice(2);
const command = kind === 'local' ? local : remote;
try {
  await command.parseAsync(args, { from: 'user' });
} catch (error) {
  process.stderr.write(`${command.name()}: ${error.message}\n`);
  process.exitCode = 1;
}
