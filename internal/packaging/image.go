package main

import (
	"archive/tar"
	"crypto/sha256"
	"encoding/json"
	"fmt"
)

// imageUser is a number, because Kubernetes cannot check runAsNonRoot for a name. The chart uses the same number.
const imageUser = 65532

type object = map[string]any

// image returns an archive with one layer and no base. It is an OCI layout, with the manifest.json that older versions of
// `docker load` need.
func (r release) image(programs tree, licences []byte, arch string) []byte {
	root := union(programs.under("usr/bin"), tree{
		"etc/passwd":                      fmt.Appendf(nil, "leasecache:x:%d:%[1]d::/data:/sbin/nologin\n", imageUser),
		"etc/group":                       fmt.Appendf(nil, "leasecache:x:%d:\n", imageUser),
		"usr/" + documents + "/copyright": licences,
		"data/":                           nil,
	})
	layer := root.tar(r.time, func(h *tar.Header) {
		if h.Name == "data/" {
			h.Uid, h.Gid = imageUser, imageUser
		}
	})
	config := encode(object{
		"os": "linux", "architecture": arch, "created": r.time,
		"rootfs":  object{"type": "layers", "diff_ids": []string{digest(layer)}},
		"history": []object{{"created": r.time, "created_by": "make package"}},
		"config": object{
			"User":         fmt.Sprintf("%d:%[1]d", imageUser),
			"Entrypoint":   []string{"/usr/bin/leasecached"},
			"Env":          []string{"PATH=/usr/bin"},
			"WorkingDir":   "/data", // for the default of --data-dir; a variable would conflict with --ephemeral
			"Volumes":      object{"/data": object{}},
			"ExposedPorts": object{"11211/tcp": object{}, "11212/tcp": object{}, "11213/tcp": object{}, "11214/tcp": object{}},
			"Labels":       object{"org.opencontainers.image.version": r.version, "org.opencontainers.image.licenses": "Apache-2.0"},
		},
	})

	const mediaType = "application/vnd.oci.image."
	layout := tree{"oci-layout": encode(object{"imageLayoutVersion": "1.0.0"})}
	add := func(kind string, blob []byte) (descriptor object) {
		layout[blobPath(blob)] = blob
		return object{"mediaType": mediaType + kind, "digest": digest(blob), "size": len(blob)}
	}
	manifest := add("manifest.v1+json", encode(object{
		"schemaVersion": 2, "mediaType": mediaType + "manifest.v1+json",
		"config": add("config.v1+json", config),
		"layers": []object{add("layer.v1.tar", layer)},
	}))
	// With this host in its name, an engine never looks for the image in a public registry.
	name := "localhost/leasecache:" + r.version
	manifest["annotations"] = object{"org.opencontainers.image.ref.name": name, "io.containerd.image.name": name}
	layout["index.json"] = encode(object{"schemaVersion": 2, "manifests": []object{manifest}})
	layout["manifest.json"] = encode([]object{{"Config": blobPath(config), "Layers": []string{blobPath(layer)}, "RepoTags": []string{name}}})
	return layout.tar(r.time)
}

func digest(blob []byte) string   { return fmt.Sprintf("sha256:%x", sha256.Sum256(blob)) }
func blobPath(blob []byte) string { return fmt.Sprintf("blobs/sha256/%x", sha256.Sum256(blob)) }

func encode(v any) []byte {
	text, err := json.Marshal(v)
	must(err)
	return text
}
