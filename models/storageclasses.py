"""The type of volume that a storage class provides: a zonal disk, unless its name or provisioner shows otherwise.

A class in the manifests is looked up by its provisioner. A class that only a claim mentions is looked up by its name.
"""

from __future__ import annotations

from enum import Enum
from typing import NamedTuple

from kchaos.models.api.tree import Obj


class Sort(Enum):
    """Which nodes can reach a volume. The values are used in messages."""

    ZONAL = "a disk of one zone"
    NETWORK = "a disk that any node can attach"
    SHARED = "files that all nodes share"
    NODE = "a disk of one node"


class Row(NamedTuple):
    """Matches classes whose name or provisioner contains one of ``words``. ``source`` documents their volume type."""

    words: tuple[str, ...]
    sort: Sort
    source: str


OWN = "kchaos.io"
"""The domain of the provisioners of assumed classes. There is one per volume type, such as ``shared.kchaos.io``."""
K8S, GITHUB = "https://kubernetes.io/docs/concepts/storage/", "https://github.com/"
TABLE: tuple[Row, ...] = (
    Row((f"shared.{OWN}",), Sort.SHARED, "a class that is assumed"),
    Row((f"node.{OWN}",), Sort.NODE, "a class that is assumed"),
    Row((f"network.{OWN}",), Sort.NETWORK, "a class that is assumed"),
    Row(("efs",), Sort.SHARED, GITHUB + "kubernetes-sigs/aws-efs-csi-driver"),
    Row(("fsx",), Sort.SHARED, GITHUB + "kubernetes-sigs/aws-fsx-csi-driver"),
    Row(
        ("azurefile", "azure-file", "file.csi", "azureblob", "blob.csi"),
        Sort.SHARED,
        "https://learn.microsoft.com/azure/aks/azure-files-csi",
    ),
    Row(("filestore", "-rwx"), Sort.SHARED, "https://docs.cloud.google.com/filestore/docs/csi-driver"),
    Row(("nfs",), Sort.SHARED, GITHUB + "kubernetes-csi/csi-driver-nfs"),
    Row(("smb",), Sort.SHARED, GITHUB + "kubernetes-csi/csi-driver-smb"),
    Row(
        ("cephfs", "ceph-filesystem"),
        Sort.SHARED,
        "https://rook.io/docs/rook/latest/Storage-Configuration/Shared-Filesystem-CephFS/",
    ),
    Row(("glusterfs",), Sort.SHARED, K8S + "persistent-volumes/#access-modes"),
    Row(("juicefs",), Sort.SHARED, GITHUB + "juicedata/juicefs-csi-driver"),
    Row(("local-path", "localpath"), Sort.NODE, GITHUB + "rancher/local-path-provisioner"),
    Row(("hostpath", "host-path"), Sort.NODE, K8S + "volumes/#hostpath"),
    Row(("localpv", "openebs.io/local", "openebs-lvm", "openebs-zfs"), Sort.NODE, "https://openebs.io/docs"),
    Row(("topolvm",), Sort.NODE, GITHUB + "topolvm/topolvm"),
    Row(("local-storage", "local-ssd", "local-disk", "local-volume"), Sort.NODE, K8S + "storage-classes/#local"),
    Row(
        ("regional",),
        Sort.NETWORK,
        "https://docs.cloud.google.com/kubernetes-engine/docs/how-to/persistent-volumes/regional-pd",
    ),
    Row(("_zrs", "-zrs"), Sort.NETWORK, "https://learn.microsoft.com/azure/virtual-machines/disks-redundancy"),
    Row(("longhorn",), Sort.NETWORK, "https://longhorn.io/docs/latest/concepts/"),
    Row(
        ("rbd", "ceph-block"),
        Sort.NETWORK,
        "https://rook.io/docs/rook/latest/Storage-Configuration/Block-Storage-RBD/block-storage/",
    ),
    Row(("portworx", "pxd."), Sort.NETWORK, "https://docs.portworx.com"),
    Row(("do-block-storage", "dobs.csi"), Sort.NETWORK, GITHUB + "digitalocean/csi-digitalocean"),
    Row(("linode-block", "linodebs"), Sort.NETWORK, GITHUB + "linode/linode-blockstorage-csi-driver"),
)
"""The first matching row wins. The default is a zonal disk, as with EBS, Persistent Disk and Azure Disk."""


def sort_given(storage_class: Obj) -> Sort:
    """Return the volume type of a StorageClass, from its provisioner and parameters."""
    parameters = storage_class.get("parameters") or {}
    copies = [
        str(value)
        for key, value in parameters.items()
        if key in ("replication-type", "skuName", "skuname", "storageaccounttype")
    ]
    return sort_of(" ".join((str(storage_class["provisioner"]), *copies)))


def sort_of(text: str) -> Sort:
    """Return the volume type for a provisioner or class name."""
    text = text.lower()
    if text == "local":
        return Sort.NODE
    return next((row.sort for row in TABLE if any(word in text for word in row.words)), Sort.ZONAL)


def assumed_class(name: str) -> Obj:
    """Return a StorageClass for a name that a claim uses but no manifest defines."""
    return {
        "apiVersion": "storage.k8s.io/v1",
        "kind": "StorageClass",
        "metadata": {"name": name},
        "provisioner": f"{sort_of(name).name.lower()}.{OWN}",
        "reclaimPolicy": "Delete",
        "volumeBindingMode": "WaitForFirstConsumer",
    }
