// The compiler checks this file with exactOptionalPropertyTypes, which `tsc --init` turns on.
import { Leasecache } from 'leasecache'

export const cache = new Leasecache({ addresses: [], username: process.env.SHOP_USER, password: process.env.SHOP_SECRET })
