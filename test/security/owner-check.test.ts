import { testOnLinux } from '../fixtures/prerequisites.ts';
import { ownerCases } from './owner-cases.ts';

for (const { title, run } of ownerCases)
  testOnLinux('/proc/net/tcp')(title, t => t.notThrowsAsync(async () => run()));
