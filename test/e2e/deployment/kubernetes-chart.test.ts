import { connect, createServer } from 'node:net';
import { pipeline } from 'node:stream';
import test, { type ExecutionContext } from 'ava';
import { captureAll } from '../../docs/pages.ts';
import { missingEtcd } from '../../fixtures/installed-programs.ts';
import { isIsolated } from '../../fixtures/namespaces.ts';
import { startProgram } from '../../fixtures/programs.ts';
import { Seaweed } from '../../fixtures/seaweed.ts';
import { TeardownScope } from '../../fixtures/teardown-scope.ts';
import { until } from '../../fixtures/until.ts';
import { EveryKind, workloads } from './every-kind.ts';
import { buildImages, currentImage, machineFlag } from './kubernetes-images.ts';
import { identifyPods, Operator, readBlock, serviceUrl } from './kubernetes-manual.ts';
import {
  describePods,
  kubectl,
  kubernetesPrograms,
  nodeAddress,
  startKubernetes,
} from './kubernetes-node.ts';
import { ServiceTraffic } from './service-traffic.ts';
import { rerunIsolated, run } from './support.ts';

/* Runs the commands of the Kubernetes page on one cluster. Each test continues the previous one. */

const stepTimeoutMs = 10 * 60_000;
/** Five servers must fit on a small machine. */
const resources = { requests: { cpu: '300m', memory: '256Mi' } };
const chart = 'scripts/helm/gossip-raft';

const scale = (count: number) => kubectl('scale', 'statefulset/gossip-raft', `--replicas=${count}`);
const readReplicas = () =>
  kubectl('get', 'statefulset/gossip-raft', '--output=jsonpath={.spec.replicas}');
const readTemplate = () =>
  kubectl('get', 'statefulset/gossip-raft', '--output=jsonpath={.spec.template}');
const listSecrets = () =>
  kubectl('get', 'secrets', '--selector=app.kubernetes.io/name=gossip-raft', '--output=yaml');
const awaitNoServers = () =>
  kubectl('wait', 'pods', '--for=delete', '--timeout=3m', '-l=app.kubernetes.io/name=gossip-raft');

if (isIsolated) {
  const [scope, operator] = [new TeardownScope(), new Operator()];
  const upgrade = () => operator.follow('Change values or the image');
  const step = (title: string, body: (t: ExecutionContext) => Promise<void>): void =>
    test.serial(title, t => {
      t.timeout(stepTimeoutMs);
      return body(t);
    });
  let traffic: ServiceTraffic;

  test.before(async t => {
    t.timeout(stepTimeoutMs);
    await startKubernetes(scope, await buildImages());
    await kubectl('label', 'namespace/default', 'pod-security.kubernetes.io/enforce=restricted');
  });
  test.afterEach.always(async t => {
    if (!t.passed) t.log(await describePods());
  });
  test.after.always(() => scope.end());

  step('one installation gives a secured cluster, and its notes lead to a first write', async t => {
    operator.addValues(readBlock('Install'), { image: currentImage, resources });
    const [, notes = ''] = (await operator.follow('Install', 1)).split('NOTES:');
    const commands = captureAll(notes, /^ {2}(.+)$/gm).join('\n');
    const keepToken = 'echo $GOSSIP_RAFT_TOKEN > admin.token';
    t.regex(
      await operator.shell(`trap 'kill $!' EXIT\n${commands}\n${keepToken}`),
      /gossip-raft-2/,
    );
    operator.write('data/k8s/tls/ca.pem', operator.read('ca.crt'));
    operator.write('data/k8s/admin.token', operator.read('admin.token'));
    traffic = new ServiceTraffic(operator.access);
    await operator.awaitServers(3);
    t.regex(await operator.follow('Install', 2), /GREEN/);
    for (const suffix of ['', '.svc', '.svc.cluster.local']) {
      for (const name of ['gossip-raft-api', 'gossip-raft-0.gossip-raft']) {
        const url = `https://${name}.default${suffix}:8081/v1/entries`;
        t.regex(await (await operator.client.request(url)).text(), /"hello":"world"/);
        t.is((await operator.client.request(url, { headers: {} })).status, 401);
      }
    }
  });

  step('kubectl scale resizes it from 3 to 5, 3, 1 and 3 without a restart', async t => {
    for (const [count, keptPods] of [
      [5, [0, 1, 2]],
      [3, [0, 1, 2]],
      [1, [0]],
      [3, [0]],
    ] as const) {
      const pods = await identifyPods(...keptPods);
      const resize = () => scale(count).then(() => operator.awaitServers(count));
      t.log(`to ${count}:`, await traffic.during(resize));
      if (count === 1) {
        const plainUpgrade = `helm upgrade gossip-raft ${chart} --values raft.yaml`;
        await t.throwsAsync(operator.shell(plainUpgrade), { message: /conflict.*\.replicas/s });
        await upgrade();
        t.is(await readReplicas(), '1');
      }
      t.is(await identifyPods(...keptPods), pods);
    }
  });

  step('one upgrade renews the certificate and rolls out new settings', async t => {
    const [oldSerial = ''] = await operator.readSerialNumbers();
    operator.addValues(readBlock('Change values or the image', 1), readBlock('Certificates'), {
      ...{ settings: { workloads }, extraArgs: [machineFlag], etcd: { enabled: true } },
    });
    t.log(await traffic.during(() => upgrade().then(() => operator.awaitServers(3))));
    t.false((await operator.readSerialNumbers()).includes(oldSerial));
    const { token } = operator.access;
    const connection = `--cacert ca.crt --connect-to ::gossip-raft-api: -H 'Authorization: Bearer ${token}'`;
    await operator.shell(`curl --fail ${connection} https://raft.example.com:8081/v1/cluster`);
    const etcdctl = `etcdctl --endpoints https://gossip-raft-api:2379 --cacert ca.crt --user admin:${token}`;
    t.is(await operator.shell(`${etcdctl} put city Rome`), 'OK');
  });

  step('an upgrade with a wrong setting stops one server, and the next one undoes it', async t => {
    const [template, keptPods] = [await readTemplate(), await identifyPods(0, 1)];
    const isRefused = () =>
      kubectl('logs', 'gossip-raft-2').then(
        log => log.includes('not to "other"'),
        () => false,
      );
    const changeAndRevert = async (): Promise<void> => {
      await operator.shell(
        `${readBlock('Change values or the image').trim()} --set settings.clusterName=other`,
      );
      await until('the refusal of the name', isRefused, 120_000);
      await upgrade();
      await operator.awaitServers(3);
    };
    t.log(await traffic.during(changeAndRevert));
    t.is(await readTemplate(), template);
    t.is(await identifyPods(0, 1), keptPods);
  });

  step('the leader can be evicted, and the budget then refuses a second eviction', async t => {
    const evict = (name: string) => {
      const eviction = { apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } };
      const path = `/api/v1/namespaces/default/pods/${name}/eviction`;
      return operator.shell(
        `echo '${JSON.stringify(eviction)}' | kubectl create --raw ${path} -f -`,
      );
    };
    const response = await operator.client.request(`${serviceUrl}/v1/cluster`);
    const { leader } = (await response.json()) as { leader: string };
    const readUid = () =>
      kubectl('get', `pod/${leader}`, '--ignore-not-found', '--output=jsonpath={.metadata.uid}');
    const evictTwo = async (): Promise<void> => {
      const uid = await readUid();
      await evict(leader);
      const follower = leader === 'gossip-raft-0' ? 'gossip-raft-1' : 'gossip-raft-0';
      await t.throwsAsync(evict(follower), { message: /disruption budget/ });
      await until('a new pod', async () => ![uid, ''].includes(await readUid()), 120_000);
      await operator.awaitServers(3);
    };
    t.log(await traffic.during(evictTwo));
  });

  step('a server that returns with an empty volume is replaced', async t => {
    const readVolume = () =>
      kubectl('get', 'pvc/data-gossip-raft-1', '--output=jsonpath={.spec.volumeName}');
    const volume = await readVolume();
    t.log(
      await traffic.during(() => operator.follow('Failures').then(() => operator.awaitServers(3))),
    );
    t.not(await readVolume(), volume);
  });

  step('Prometheus scrapes every pod at its IP address', async t => {
    await operator.follow('Monitor');
    operator.write('prometheus.yml', `global: { scrape_interval: 2s }\n${readBlock('Monitor', 2)}`);
    const flags = ['--config.file=prometheus.yml', '--storage.tsdb.path=tsdb'];
    startProgram(t, ['prometheus', ...flags], { cwd: operator.checkout });
    const hasThreeTargets = () =>
      fetch('http://127.0.0.1:9090/api/v1/query?query=count(gossip_raft_health)').then(
        async response => (await response.text()).includes('"3"]'),
        () => false,
      );
    t.true(await until('three targets', hasThreeTargets, 120_000));
  });

  step(
    'after scaling to zero, one pod of three says why it waits, and three have the data',
    async t => {
      await scale(0);
      await awaitNoServers();
      await scale(1);
      const hasAdvice = () =>
        kubectl('logs', 'gossip-raft-0').then(
          log => log.includes('kubectl scale statefulset/gossip-raft --replicas 3'),
          () => false,
        );
      await until('the advice to scale up', hasAdvice, 120_000);
      t.regex(await kubectl('get', 'pod/gossip-raft-0'), / 0\/1 +Running +0 /);
      await scale(3);
      await operator.awaitServers(3);
      await traffic.assertComplete();
    },
  );

  step('a new installation continues with the retained volumes and Secrets', async t => {
    const secrets = await listSecrets();
    await operator.shell('helm uninstall gossip-raft');
    await awaitNoServers();
    await operator.follow('Install', 1);
    await kubectl('wait', 'jobs', '--all', '--for=condition=Complete', '--timeout=3m');
    await operator.awaitServers(3);
    await traffic.assertComplete();
    t.is(await listSecrets(), secrets);
  });

  step('one command restores every kind of data from the continuous backup', async t => {
    const data = new EveryKind(operator.directory, serviceUrl);
    await data.write(['node', '-e', 'setInterval(() => {}, 1e9)']);
    const { env } = await Seaweed.create(t);
    const storePort = Number(new URL(env.AWS_ENDPOINT_URL).port);
    const relay = createServer(socket => {
      pipeline(socket, connect(storePort, '127.0.0.1'), socket, () => undefined);
    }).listen(8333, nodeAddress);
    t.teardown(() => void relay.close());
    const variables = Object.entries({ ...env, AWS_ENDPOINT_URL_S3: `http://${nodeAddress}:8333` });
    operator.write('backup.env', variables.map(entry => `${entry.join('=')}\n`).join(''));
    await operator.follow('Back up');
    operator.addValues(readBlock('Back up', 1));
    await upgrade();
    const extract = 'node dist/main.js restore s3://bucket/prod/ --out point.backup';
    const hasBackup = () => operator.shell(`env $(cat backup.env) ${extract}`).catch(() => false);
    await until('a restorable backup', hasBackup, 180_000);
    await operator.follow('Back up', 2);
    t.true(await operator.client.put(serviceUrl, 'greeting', 'after the backup'));

    for (const [args, message] of [
      ['--replace gossip-raft missing.backup', /there is no file missing\.backup/],
      ['cluster.backup', /pass --replace STATEFULSET/],
      ['cluster.backup --replace gossip-raft -n kube-public', /Check --namespace/],
    ] as const)
      await t.throwsAsync(operator.shell(`scripts/restore_kubernetes.sh ${args}`), { message });
    await operator.shell('truncate --size=-1 cluster.backup');
    await t.throwsAsync(operator.follow('Restore'), { message: /truncated.*nothing was changed/s });
    t.is(await operator.client.get(serviceUrl, 'greeting'), 'after the backup');
    const template = await readTemplate();
    await operator.shell('mv point.backup cluster.backup');
    await data.assertRestoredBy(() => operator.follow('Restore'));
    await traffic.assertComplete();
    t.notRegex(
      await kubectl('logs', '--selector=app.kubernetes.io/name=gossip-raft', '--tail=-1'),
      /watchdog/,
    );
    t.is(await readTemplate(), template);
    await upgrade();
  });

  step("the admin's Secret is replaced after its loss", async t => {
    await kubectl('delete', 'secret/gossip-raft-admin');
    await operator.follow('A Secret is lost');
    await operator.awaitServers(3);
    t.regex(await operator.follow('Install', 2), /GREEN/);
  });

  step("a second release with a long name uses a Secret in cert-manager's form", async t => {
    const release = 'a-release-with-the-longest-name-'.padEnd(53, 'x');
    const request = 'openssl req -x509 -newkey rsa:2048 -nodes -days 90';
    await operator.shell(`
      ${request} -keyout other-ca.key -out other-ca.crt -subj /CN=other
      ${request} -keyout tls.key -out tls.crt -subj /CN=other-api -CA other-ca.crt -CAkey other-ca.key \\
        -addext basicConstraints=CA:FALSE -addext extendedKeyUsage=serverAuth,clientAuth \\
        -addext 'subjectAltName=URI:gossip-raft://server/*,DNS:localhost'
      kubectl create secret generic other --type kubernetes.io/tls \\
        --from-file tls.crt --from-file tls.key --from-file ca.crt=other-ca.crt`);
    const values = '--set replicas=1,tls.existingSecret=other,resources.requests.cpu=100m';
    const apply = `helm template ${release} ${chart} ${values} | kubectl apply --warnings-as-errors -f -`;
    const [name] = captureAll(await operator.shell(apply), /^statefulset.apps\/(\S+) created/gm);
    await kubectl('rollout', 'status', `statefulset/${name}`, '--timeout=3m');
    await operator.shell(apply);
    t.is(await kubectl('get', `statefulset/${name}`, '-o=jsonpath={.metadata.generation}'), '1');
    const members = await run(
      'kubectl',
      'exec',
      `${name}-0`,
      '--',
      'gossip-raft',
      'member',
      'list',
    );
    t.true(members.includes(`${name}-0`));
    await operator.awaitServers(3);
  });
} else {
  await rerunIsolated(
    'a cluster from the Helm chart keeps serving through its operations on one Kubernetes node',
    'kubernetes-chart.test.ts',
    [...kubernetesPrograms, 'prometheus', 'weed', 'curl', 'openssl'],
    missingEtcd(),
  );
}
