# Units that pass names on to programs which do not follow them: musterctl apply units/names
project: names
