import { testRollingUpgrade } from './rolling-upgrade.ts';

testRollingUpgrade('0.5.0');
