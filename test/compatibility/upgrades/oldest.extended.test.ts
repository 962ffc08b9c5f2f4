import { testRollingUpgrade } from './rolling-upgrade.ts';
import { oldestRelease } from './upgraded-releases.ts';

testRollingUpgrade(oldestRelease);
