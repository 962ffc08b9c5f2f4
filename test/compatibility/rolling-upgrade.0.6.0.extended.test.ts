import { testRollingUpgrade } from './rolling-upgrade.ts';

testRollingUpgrade('0.6.0');
