import test from 'ava';
import ts from 'typescript';
import { readSources, type Source } from './sources.ts';

/*
 * A listener takes its host from `checkListenHost`. This test lists every call in `src` that can
 * open a port, and `test/security/listen-cases.ts` shows that each checked one refuses.
 */

/** The files that check their host, with their number of calls. */
const checked: Readonly<Record<string, number>> = {
  // The etcd API, with its metrics.
  'etcd/port/listener.ts': 1,
  // The HTTP API, the console and the metrics: in a server, standalone, embedded and in `dev`.
  'gateway/run-gateway.ts': 1,
  'gateway/services/tcp-listener.ts': 1,
  // One call takes over the socket of the previous agent, which has the same host.
  'orchestrator/proxy/agent-server.ts': 2,
  // Peers and clients share the gRPC port.
  'transport/grpc/listener.ts': 1,
};

const published = "a port that a user's service publishes, within `workloads.allow.addresses`";

/** The other files with such calls, each with its reason. */
const exceptions: Readonly<Record<string, string>> = {
  'client/write/command-pipeline.ts': 'subscribes to streams',
  'common/platform/unix-socket.ts': 'a Unix socket, which its file mode protects',
  'etcd/start-etcd.ts': 'calls a checked listener',
  'launcher/port-reservations.ts': 'holds a loopback port, and closes every connection',
  'orchestrator/discovery/relay-container.ts': 'opens a Unix socket',
  'orchestrator/drivers/process/service-ports.ts': 'finds a free loopback port, and serves nothing',
  'orchestrator/proxy/port-forwarders.ts': published,
  'orchestrator/proxy/tcp-forwarder.ts': published,
  'orchestrator/proxy/udp-forwarder.ts': published,
  'server/lifecycle/listen-addresses.ts': 'calls a checked listener',
  'transport/grpc/check-port.ts': 'finds out whether a port is free, and serves nothing',
};

function countListenCalls({ path, text }: Source): number {
  const methods = ['listen', 'bindAsync', ...(text.includes('node:dgram') ? ['bind'] : [])];
  if (!methods.some(method => text.includes(`.${method}`))) return 0;
  let count = 0;
  const visit = (node: ts.Node): void => {
    const callee = ts.isCallExpression(node) ? node.expression : undefined;
    if (callee && ts.isPropertyAccessExpression(callee) && methods.includes(callee.name.text))
      count += 1;
    ts.forEachChild(node, visit);
  };
  visit(ts.createSourceFile(path, text, ts.ScriptTarget.Latest));
  return count;
}

test('every call that opens a port follows the check, or is a listed exception', t => {
  const files = readSources('src')
    .map(source => ({
      path: source.path.slice('src/'.length),
      count: countListenCalls(source),
      isChecked: source.text.includes('await checkListenHost('),
    }))
    .filter(({ count }) => count > 0);
  t.deepEqual(
    Object.fromEntries(files.filter(file => file.isChecked).map(file => [file.path, file.count])),
    checked,
  );
  t.deepEqual(
    files
      .filter(file => !file.isChecked)
      .map(({ path }) => path)
      .sort((a, b) => (a < b ? -1 : 1)),
    Object.keys(exceptions),
  );
});
