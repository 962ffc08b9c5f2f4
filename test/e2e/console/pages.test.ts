import { consoleSuite } from './console-suite.ts';
import { addDataTests } from './data-cases.ts';
import { addQueueTests } from './queue-cases.ts';
import { addServiceTests } from './service-cases.ts';

const suite = consoleSuite(3, '--workloads');

suite.consoleTest('every list explains itself while it is empty', async tab => {
  const messages = {
    Data: 'No keys',
    Leases: 'No leases',
    Locks: 'No lock is held',
    Machines: 'No custom state machines',
    Journal: 'No entries yet',
    Streams: 'No streams',
    Consumers: 'No consumers',
    Queues: 'No queues',
    Schedules: 'No schedules',
    Workers: 'No workers',
    Services: 'No deployments',
    Volumes: 'No volumes',
    Placements: 'No placements',
  };
  for (const [link, message] of Object.entries(messages)) {
    await tab.follow(link);
    await tab.see(message);
  }
  await tab.review('empty');
});

addDataTests(suite);
addQueueTests(suite);
addServiceTests(suite);
