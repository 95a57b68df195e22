# What combines with what. tools/reference.py makes a page of this, and test_combinations.py runs every cell.
# A cell works unless `except` says that it is `unknown`, `refused` or only a `remark`.
ways:
  run: "`kchaos run`"
  from: "`--from`"
  clusters: "`--clusters`"
  values: "`--explore-values`"
  chaos: "`@chaos`"
  machine: "`ClusterMachine`"
  deploy: "`cluster.deploy()`"
  raft: "on the store `raft`"
  etcd: "on a real etcd"
  upgrade: "new in `upgrade()`"
  apply: "new in `apply()`"
inputs:
  chart: {title: "[Charts](../applications/files.md)", finds: KC203, except: {apply: remark}}
  kustomization:
    title: "[Kustomizations](../applications/files.md)"
    finds: KC203
    except: {values: refused, apply: remark}
  property: {title: "[Properties](../applications/properties.md)", finds: MY-1}
  needs:
    title: "[Needs](../applications/needs.md)"
    finds: KC338|KC252
    except: {apply: unknown}
  recipe:
    title: "[Recipes](../applications/operators.md)"
    finds: KC203
    except: {upgrade: unknown, apply: refused}
  program:
    title: "[Programs](../applications/programs.md)"
    finds: KC333
    except: {upgrade: remark, apply: remark}
  load:
    title: "[Load](../applications/load.md)"
    finds: KC220
    except: {upgrade: unknown, apply: unknown}
