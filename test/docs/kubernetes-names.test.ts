import { X509Certificate } from 'node:crypto';
import { rmSync } from 'node:fs';
import { join } from 'node:path';
import { createCheckout, runIn } from '../e2e/deployment/support.ts';
import { testOnLinux } from '../fixtures/prerequisites.ts';
import { readCodeBlocks, readPage } from './pages.ts';

const test = testOnLinux('env --chdir');

test("the manual's Kubernetes steps create certificates for every name of the Service and the pods", async t => {
  const checkout = createCheckout();
  t.teardown(() => rmSync(checkout, { recursive: true }));
  const [steps] = readCodeBlocks('docs/operations/kubernetes.md', 'The fixed manifest');
  await runIn(checkout, steps.slice(0, steps.indexOf('kubectl')));
  for (const index of [0, 1, 2]) {
    const certificate = new X509Certificate(
      readPage(join(checkout, `data/k8s/tls/servers/gossip-raft-${index}.pem`)),
    );
    for (const suffix of ['', '.default', '.default.svc', '.default.svc.cluster.local']) {
      for (const name of ['gossip-raft-api', `gossip-raft-${index}.gossip-raft`])
        t.truthy(certificate.checkHost(name + suffix), name + suffix);
    }
  }
});
