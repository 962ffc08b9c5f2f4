/*
 * The order of a deployment. Each run derives its steps from the state of the hosts, so a second
 * run completes an interrupted one.
 */
import { isDeepStrictEqual } from 'node:util';
import { assertRestorable } from './backup.js';
import { formatAddress } from './cluster-directory.js';
import { UnreachableError } from './targets.js';

const print = line => process.stdout.write(`${line}\n`);

/** Installs the release, starts stopped servers and restarts outdated ones, one at a time. */
export async function deploy({ release, cluster, targets, backup, machines, options }) {
  const { servers, unreachable } = await inspectHosts(targets, release, cluster, backup);
  const absences = [...unreachable, ...describeUnlisted(targets, cluster)];
  const steps = planSteps(servers, release, cluster, { ...options, backup, machines, absences });
  if (cluster.configuration === undefined) print(`Create a cluster in ${cluster.path}`);
  if (!options.dryRun) cluster.save(targets);
  await runSteps(steps, options);
  if (!options.dryRun) printSummary(servers, release, cluster);
  for (const { name, host } of targets.filter(target => cluster.lacksAddress(target))) {
    print(
      `Warning: the certificate of ${name} does not name its address ${host}, so HTTPS clients refuse it there. ` +
        `Run "gossip-raft tls issue server ${name} --config ${cluster.configurationPath}", then deploy again.`,
    );
  }
  if (absences.length === 0) return;
  const notice = `${absences.join('\n')}\nOnly the other hosts get the changes. Deploy to every host as soon as you can.`;
  if (unreachable.length > 0) throw new Error(notice);
  print(`Warning: ${notice}`);
}

const describeUnlisted = (targets, { configuration }) =>
  Object.entries(configuration?.nodes ?? {})
    .filter(([name]) => !targets.some(target => target.name === name))
    .map(([name, { host }]) => `${name} at ${host} is missing from the command`);

export function stopServers(targets, options) {
  const steps = targets.map(target => ({ target, title: 'stop', run: () => target.call('stop') }));
  return runSteps(steps, options);
}

/** Checks every host before any is changed, and reports all problems together. */
async function inspectHosts(targets, { id, nodeVersionMin }, cluster, backup) {
  const request = {
    release: id,
    nodeVersionMin,
    dataDirectory: cluster.configuration?.dataDirectory ?? 'data',
  };
  const results = await Promise.allSettled(
    targets.map(async target => {
      // Throws if a credential is missing.
      if (cluster.configuration !== undefined) cluster.readServerFiles(target.name);
      const { bind, etcdPort } = target;
      const server = { target, ...(await target.call('inspect', { ...request, bind, etcdPort })) };
      if (backup !== undefined) assertRestorable(server, backup);
      return server;
    }),
  );
  const problems = results.flatMap(({ reason }) => reason?.message ?? []);
  if (results.some(({ reason }) => reason !== undefined && !(reason instanceof UnreachableError))) {
    throw new Error(`${problems.join('\n')}\nNothing was changed.`);
  }
  return { servers: results.flatMap(({ value }) => value ?? []), unreachable: problems };
}

/** Throws if a host is absent, unless the deployment can do without it. */
function assertEnoughHosts(servers, outdated, { absences, backup }) {
  if (absences.length === 0) return;
  const refuse = reason => new Error(`${absences.join('\n')}\n${reason} Nothing was changed.`);
  if (servers.length === 0) throw refuse('No host responds.');
  if (backup !== undefined || !servers.some(({ hasData }) => hasData)) {
    throw refuse('A new or restored cluster needs every host.');
  }
  if (outdated.length === 0) return;
  const names = outdated.map(({ target }) => target.name).join(', ');
  throw refuse(
    `This deployment restarts ${names}, which needs every host. Bring the host back, or keep the ` +
      `settings and pass --from with the running release (${outdated[0].launch.release}).`,
  );
}

function planSteps(servers, release, cluster, options) {
  const { machines, absences } = options;
  const describeLaunch = ({ host, bind, httpPort, etcdPort }) => ({
    host,
    bind,
    httpPort,
    ...(etcdPort && { etcdPort }),
    ...(Object.keys(machines).length > 0 && { machines: Object.keys(machines) }),
    release: release.id,
    settingsHash: cluster.hashStartupSettings(),
  });
  const start = ({ target, isRunning, hasSystemd }) => ({
    target,
    title: `${isRunning ? 'restart' : 'start'} the ${hasSystemd ? 'systemd unit' : 'process'}`,
    run: () => target.call('start', { launch: describeLaunch(target) }),
  });
  const timeoutMs = options.timeout * 1000;
  // Full fault tolerance means that every voter is back, so the next restart keeps the quorum.
  const tolerance = Math.floor((servers.length + absences.length - 1) / 2);
  const survives = Math.max(0, tolerance - absences.length);
  const awaitHealth = ({ target }) => ({
    target,
    title: 'wait for health',
    run: () => target.call('health', { survives, timeoutMs }),
  });
  const hasServices = cluster.configuration?.workloads !== undefined;
  const withServices = (server, steps) =>
    hasServices
      ? withServiceChecks(server.target, steps, { release: release.id, timeoutMs })
      : steps;
  // Restarting the leader last causes a single leader change.
  const outdated = servers
    .filter(({ isRunning }) => isRunning)
    .filter(
      ({ target, launch, hasNewGroups }) =>
        hasNewGroups || !isDeepStrictEqual(launch, describeLaunch(target)),
    )
    .sort((a, b) => a.isLeader - b.isLeader);
  assertEnoughHosts(servers, outdated, options);
  const stopped = servers.filter(({ isRunning }) => !isRunning);
  const { restore, finish } = planRestore(servers, release, cluster, options.backup);
  return [
    ...planCopies(servers, release, cluster, options),
    ...restore,
    ...stopped.map(start),
    ...[...new Set([...stopped, ...servers])].map(awaitHealth),
    ...servers
      .filter(server => !outdated.includes(server))
      .flatMap(server => withServices(server, [])),
    ...outdated.flatMap(server => withServices(server, [start(server), awaitHealth(server)])),
    ...finish,
  ];
}

function planCopies(servers, release, cluster, { machines, backup }) {
  const installMachines = ({ target }) => ({
    target,
    title: 'copy and check the state machines',
    run: () => target.call('installMachines', { release: release.id, machines }),
  });
  const install = ({ target, platform }) => ({
    target,
    title: `install ${release.id}`,
    run: () => {
      const archive = release.archive(platform).toString('base64');
      return target.call('install', { release: release.id, archive });
    },
  });
  const configure = ({ target }) => ({
    target,
    title: cluster.isSecured ? 'copy the configuration and credentials' : 'copy the configuration',
    run: () => {
      const { dataDirectory } = cluster.configuration;
      const files = cluster.readServerFiles(target.name);
      return target.call('configure', { files, dataDirectory, restoring: backup?.id });
    },
  });
  return [
    ...servers.filter(({ hasRelease }) => !hasRelease).map(install),
    ...(Object.keys(machines).length > 0 ? servers.map(installMachines) : []),
    ...servers.map(configure),
  ];
}

/** After `finish`, repeating the command is an error, because the data has moved on since the backup. */
function planRestore(servers, release, cluster, backup) {
  if (backup === undefined) return { restore: [], finish: [] };
  const restore = ({ target }) => ({
    target,
    title: `restore ${backup.path}`,
    run: () =>
      target.call('restore', {
        release: release.id,
        revocations: cluster.readRevocations(),
        uploadPath: backup.path,
      }),
  });
  const finish = ({ target }) => ({
    target,
    title: 'finish the restore',
    run: () => target.call('finishRestore'),
  });
  return {
    restore: servers.filter(({ hasData }) => !hasData).map(restore),
    finish: servers.map(finish),
  };
}

/** Adds a wait for the server's agent, and for the replicas that were healthy before `steps`. */
function withServiceChecks(target, steps, request) {
  let before;
  const count = async () => {
    before = await target.call('countServices', request);
  };
  const wait = () => target.call('awaitServices', { ...request, before });
  const preparations = [
    { target, title: 'count the healthy replicas', run: count },
    { target, title: 'move the single instances', run: () => target.call('vacate', request) },
  ];
  return [
    ...(steps.length === 0 ? [] : preparations),
    ...steps,
    { target, title: 'wait for the agent and the services', run: wait },
  ];
}

async function runSteps(steps, { dryRun }) {
  for (const [index, { target, title, run }] of steps.entries()) {
    print(`${target.label}: ${title}`);
    try {
      const { output = '', warnings = [] } = (dryRun ? undefined : await run()) ?? {};
      process.stdout.write(output.replaceAll(/^(?=.)/gm, '  '));
      for (const warning of warnings) print(`${target.label}: warning: ${warning}`);
    } catch (cause) {
      const progress = `Stopped after ${index} of ${steps.length} steps.`;
      const advice = 'Fix the cause and run the same command again to finish.';
      throw new Error(`${cause.message}\n${progress} ${advice}`, { cause });
    }
  }
  if (dryRun) print('Dry run: nothing was changed.');
}

function printSummary(servers, release, cluster) {
  print(`\nThe cluster is ready and runs ${release.id}.`);
  const scheme = cluster.isSecured ? 'https' : 'http';
  for (const { target, hasSystemd } of servers) {
    const note = hasSystemd ? '' : '  (no systemd unit: not restarted after a crash or reboot)';
    const toUrl = port => `${scheme}://${formatAddress(target.host, port)}`;
    const etcd = target.etcdPort ? `  etcd: ${toUrl(target.etcdPort)}` : '';
    print(`${target.name}  ${toUrl(target.httpPort)}${etcd}${note}`);
  }
  print(`Configuration: ${cluster.configurationPath}`);
  if (cluster.isSecured) {
    print(`CA certificate: ${cluster.tlsPath}/ca.pem\nAdmin token: ${cluster.path}/admin.token`);
    print(`Back up ${cluster.path} and keep it private. Upgrades need it.`);
  }
  if (cluster.configuration.security?.mode !== 'require') {
    print('Warning: anyone who can reach these servers has full control of the cluster.');
  }
}
