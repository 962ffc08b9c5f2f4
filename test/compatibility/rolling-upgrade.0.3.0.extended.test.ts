import { testRollingUpgrade } from './rolling-upgrade.ts';

testRollingUpgrade('0.3.0');
