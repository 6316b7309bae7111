package scrub

import (
	"crypto/aes"
	"crypto/cipher"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"regexp"
	"strings"

	"golang.org/x/crypto/chacha20"
	"golang.org/x/crypto/chacha20poly1305"
)

// keySettings matches the line in which the controller passes the encryption keys to nats-server.
var keySettings = regexp.MustCompile(`(?m)^JetStream: \{key: "([\\x0-9a-f]*)", prev_key: "([\\x0-9a-f]*)"\}$`)

// ParseKeys returns the encryption keys in a server's secret settings.
func ParseKeys(settings []byte) (keys [][]byte) {
	found := keySettings.FindStringSubmatch(string(settings))
	if found == nil {
		return nil
	}

	for _, escaped := range found[1:] {
		key, err := hex.DecodeString(strings.ReplaceAll(escaped, `\x`, ""))
		if err == nil && len(key) > 0 {
			keys = append(keys, key)
		}
	}
	return keys
}

// A fileKey is a key of sha256.Size bytes, with which no cipher's constructor fails. It is for ChaCha20 or AES.
type fileKey struct {
	isAES         bool
	secret, nonce []byte
}

// unseal returns the key in a key file, or nil if none of the server's keys opens it. purpose names the file's owner.
func unseal(serverKeys [][]byte, purpose string, sealed []byte) *fileKey {
	for _, serverKey := range serverKeys {
		derivation := hmac.New(sha256.New, serverKey)
		derivation.Write([]byte(purpose))
		for _, isAES := range []bool{false, true} {
			outer := fileKey{isAES: isAES, secret: derivation.Sum(nil)}
			if secret := outer.open(sealed); len(secret) == sha256.Size {
				return &fileKey{isAES: isAES, secret: secret, nonce: sealed[:outer.aead().NonceSize()]}
			}
		}
	}
	return nil
}

func (k fileKey) aead() cipher.AEAD {
	if k.isAES {
		block, _ := aes.NewCipher(k.secret)
		aead, _ := cipher.NewGCMWithNonceSize(block, aes.BlockSize)
		return aead
	}
	aead, _ := chacha20poly1305.NewX(k.secret)
	return aead
}

// open decrypts authenticated data that begins with its nonce. It returns nil if that fails.
func (k fileKey) open(sealed []byte) []byte {
	aead := k.aead()
	if len(sealed) < aead.NonceSize() {
		return nil
	}
	plain, _ := aead.Open(nil, sealed[:aead.NonceSize()], sealed[aead.NonceSize():], nil)
	return plain
}

// decryptBlock decrypts a message block in place.
func (k fileKey) decryptBlock(data []byte) {
	if k.isAES {
		block, _ := aes.NewCipher(k.secret)
		cipher.NewCTR(block, k.nonce).XORKeyStream(data, data)
		return
	}
	stream, _ := chacha20.NewUnauthenticatedCipher(k.secret, k.nonce)
	stream.XORKeyStream(data, data)
}
