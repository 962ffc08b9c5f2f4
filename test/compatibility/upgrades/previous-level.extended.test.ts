import { testRollingUpgrade } from './rolling-upgrade.ts';
import { previousLevelRelease } from './upgraded-releases.ts';

testRollingUpgrade(previousLevelRelease);
